package bootstrap

import (
	"cmp"
	"fmt"
	"os"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/endpoint"
	"hive/node/operator"
)

// EndpointOptions say how clients reach a new cluster and its instances. All are optional.
type EndpointOptions struct {
	ClusterName     string `json:"cluster_name,omitempty"`
	FloatingAddress string `json:"floating_address,omitempty"`
	AddressPool     string `json:"address_pool,omitempty"`
}

func (o EndpointOptions) tuning() (t cluster.Tuning, err error) {
	if err := t.Set(cluster.KeyEndpointName, o.ClusterName); err != nil {
		return t, fmt.Errorf("--cluster-name: %w", err)
	}
	if err := t.Set(cluster.KeyEndpointAddress, o.FloatingAddress); err != nil {
		return t, fmt.Errorf("--floating-address: %w", err)
	}
	return t, nil
}

// Validate returns the error that Init would return for the options.
func (o EndpointOptions) Validate() error {
	_, _, err := o.plan()
	return err
}

// plan checks the options against this host's network, and returns the first settings and the commands for the pool.
func (o EndpointOptions) plan() (t cluster.Tuning, commands []fsm.Command, err error) {
	if t, err = o.tuning(); err != nil {
		return t, nil, err
	}
	if o.AddressPool != "" {
		pool, err := operator.FirstPool(o.AddressPool, t.EndpointAddress)
		if err != nil {
			return t, nil, fmt.Errorf("%w: --address-pool: %w", cluster.ErrBadInput, err)
		}
		commands = append(commands, fsm.AddressPools.Insertion(pool.Range, pool))
	}
	if t.EndpointAddress.IsValid() {
		err = endpoint.CheckAddress(t.EndpointAddress, false)
	}
	return t, commands, err
}

// withEndpoint adds how clients reach the cluster. host is the address of its first node.
func (i Initialised) withEndpoint(o EndpointOptions, host string) (Initialised, error) {
	t, err := o.tuning()
	if err != nil {
		return i, err
	}
	ca, err := os.ReadFile(i.CAFile)
	if err != nil {
		return i, err
	}
	e := admin.Endpoint{URL: t.EndpointURL(host, cluster.APIPort), CAFingerprint: cluster.CAFingerprint(ca)}
	i.CAFingerprint, i.LoginCommand = e.CAFingerprint, e.LoginCommand()
	if t.EndpointHost() != "" {
		i.Endpoint = e.URL
	}
	if t.EndpointName != "" {
		i.ClusterName, i.NameServer = t.EndpointName, cmp.Or(o.FloatingAddress, host)
	}
	return i, nil
}
