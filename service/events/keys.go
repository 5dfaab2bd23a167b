package events

import (
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"strconv"
	"time"

	"hive/fsm"
	"hive/service/events/natsd"
)

// keys derives the passwords of accounts from the cluster's secret and the account's record. So no password is stored,
// and a rotation only increments a number.
type keys struct {
	realm  Realm
	secret []byte
	view   func(func(*fsm.View) error) error
}

const passwordBytes = 30 // 40 characters of base64

// generation identifies the current password of an account. An account that was deleted and created again with the same
// id has another generation.
func generation(a fsm.Account) string {
	return strconv.FormatInt(a.Created, 10) + "/" + strconv.FormatUint(a.EventKeys, 10)
}

// grantOf returns the present grant of an account, or false if the account is suspended or unknown.
func (k *keys) grantOf(account string) (g natsd.Grant, ok bool, err error) {
	g = natsd.Grant{Account: account, Prefix: k.realm.Prefix(account)}
	if account == ClusterAccount {
		return g, true, nil
	}
	err = k.view(func(v *fsm.View) error {
		record, there := fsm.AccountOf(v, fsm.AccountID(account))
		ok = there && !record.Suspended
		g.Generation = generation(record)
		return nil
	})
	return g, ok && err == nil, err
}

// A client waits this long for a state that cannot be read. Only its own goroutine in the server waits.
const (
	viewTries = 20
	viewPause = 100 * time.Millisecond
)

func (k *keys) password(g natsd.Grant) (string, error) {
	info := fmt.Sprintf("hive events password\x00%s\x00%s\x00%s", k.realm.Cluster, g.Account, g.Generation)
	raw, err := hkdf.Key(sha256.New, k.secret, nil, info, passwordBytes)
	return base64.RawURLEncoding.EncodeToString(raw), err
}

// Grant returns the grant for a user and a password. It waits while the state is being replaced, because a client that
// is refused twice does not try again.
func (k *keys) Grant(user, password string) (natsd.Grant, bool) {
	g, ok, err := k.grantOf(user)
	for try := 0; err != nil && try < viewTries; try++ {
		<-time.After(viewPause)
		g, ok, err = k.grantOf(user)
	}
	want, err := k.password(g)
	same := subtle.ConstantTimeCompare([]byte(want), []byte(password)) == 1
	return g, ok && err == nil && same
}

// Holds reports whether the account would get the same grant now. It returns true while the state cannot be read.
func (k *keys) Holds(g natsd.Grant) bool {
	now, ok, err := k.grantOf(g.Account)
	return err != nil || ok && now == g
}
