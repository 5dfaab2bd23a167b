ufw prepend allow proto tcp from 192.0.2.0/24 to any port 9999,9443,9001,9002,4222
ufw prepend allow proto tcp from 192.0.2.0/24 to any port 8443,7946,6222
ufw prepend allow proto udp from 192.0.2.0/24 to any port 7946,4789
ufw route allow in on hive-out+
ufw route allow out on hive-out+
