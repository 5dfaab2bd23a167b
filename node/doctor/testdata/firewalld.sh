firewall-cmd --permanent --zone work --add-rich-rule 'rule family=ipv4 source address=192.0.2.0/24 port port=9999 protocol=tcp accept'
firewall-cmd --permanent --zone work --add-rich-rule 'rule family=ipv4 source address=192.0.2.0/24 port port=9443 protocol=tcp accept'
firewall-cmd --permanent --zone work --add-rich-rule 'rule family=ipv4 source address=192.0.2.0/24 port port=9001 protocol=tcp accept'
firewall-cmd --permanent --zone work --add-rich-rule 'rule family=ipv4 source address=192.0.2.0/24 port port=9002 protocol=tcp accept'
firewall-cmd --permanent --zone work --add-rich-rule 'rule family=ipv4 source address=192.0.2.0/24 port port=4222 protocol=tcp accept'
firewall-cmd --reload
firewall-cmd --permanent --zone work --add-rich-rule 'rule family=ipv4 source address=192.0.2.0/24 port port=8443 protocol=tcp accept'
firewall-cmd --permanent --zone work --add-rich-rule 'rule family=ipv4 source address=192.0.2.0/24 port port=7946 protocol=tcp accept'
firewall-cmd --permanent --zone work --add-rich-rule 'rule family=ipv4 source address=192.0.2.0/24 port port=6222 protocol=tcp accept'
firewall-cmd --reload
firewall-cmd --permanent --zone work --add-rich-rule 'rule family=ipv4 source address=192.0.2.0/24 port port=7946 protocol=udp accept'
firewall-cmd --permanent --zone work --add-rich-rule 'rule family=ipv4 source address=192.0.2.0/24 port port=4789 protocol=udp accept'
firewall-cmd --reload
firewall-cmd --permanent --new-zone hive
firewall-cmd --permanent --zone hive --add-interface hive-out+
firewall-cmd --permanent --zone hive --set-target ACCEPT
firewall-cmd --permanent --new-policy to-hive
firewall-cmd --permanent --policy to-hive --add-ingress-zone ANY
firewall-cmd --permanent --policy to-hive --add-egress-zone hive
firewall-cmd --permanent --policy to-hive --set-target ACCEPT
firewall-cmd --reload
