package socket

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/diagnosis"
	"hive/node/operator"
)

// Config has the parts of the node that answer requests.
type Config struct {
	Operator *operator.Operator      // the operator as which every client of the socket acts
	Others   map[string]http.Handler // routes that other parts of the node serve themselves
	Log      *slog.Logger
}

type door struct {
	*operator.Operator
	log *slog.Logger
}

// Handler returns the handler for every route of the socket.
func Handler(cfg Config) http.Handler {
	d := &door{cfg.Operator, cfg.Log}
	mux := http.NewServeMux()
	for pattern, call := range d.calls() {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			out, err := call(r)
			d.answer(w, out, err)
		})
	}
	for pattern, stream := range d.streams() {
		mux.HandleFunc(pattern, stream)
	}
	for pattern, handler := range cfg.Others {
		mux.Handle(pattern, handler)
	}
	return mux
}

// Patterns returns the methods and paths of all operations, in order.
func Patterns() []string {
	d := &door{}
	all := slices.AppendSeq(slices.Collect(maps.Keys(d.calls())), maps.Keys(d.streams()))
	slices.Sort(all)
	return all
}

// streams returns the operations that write their answers themselves.
func (d *door) streams() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"DELETE /v1/accounts/{account}":   d.deleteAccount,
		"POST /v1/change":                 d.change,
		"POST /v1/backups":                d.backup,
		"GET /v1/usage.csv":               d.usageCSV,
		"GET /v1/audit":                   d.audit,
		"GET /v1/bundle":                  d.bundle,
		"POST /v1/instances/{id}/connect": d.connect,
		"POST /v1/instances/{id}/move":    d.moveInstance,
	}
}

func (d *door) deleteAccount(w http.ResponseWriter, r *http.Request) {
	d.stream(w, func(say func(admin.Progress)) error {
		return d.DeleteAccount(r.Context(), r.PathValue("account"), r.URL.Query().Get("force") == "true", say)
	})
}

func (d *door) moveInstance(w http.ResponseWriter, r *http.Request) {
	d.stream(w, func(say func(admin.Progress)) error {
		return d.MoveInstance(r.Context(), fsm.InstanceID(r.PathValue("id")), fsm.NodeID(r.URL.Query().Get("to")), say)
	})
}

// calls returns the operations that answer with a value.
func (d *door) calls() map[string]func(*http.Request) (any, error) {
	calls := map[string]func(*http.Request) (any, error){
		"GET /v1/status": func(r *http.Request) (any, error) {
			return d.Status(r.Context(), r.URL.Query().Get("nodes") == "all")
		},
		"GET /v1/problems": func(r *http.Request) (any, error) {
			s, err := d.Status(r.Context(), true)
			return diagnosis.Of(s, time.Now()), err
		},
		"GET /v1/raft/peers": func(r *http.Request) (any, error) { return d.Peers(r.Context()) },
		"GET /v1/digests":    func(r *http.Request) (any, error) { return d.Digests(r.Context()) },
		"POST /v1/scrub":     func(r *http.Request) (any, error) { return d.Scrub(r.Context()) },
		"GET /v1/instances":  func(*http.Request) (any, error) { return d.Instances() },
		"GET /v1/instances/{id}/why": func(r *http.Request) (any, error) {
			return d.InstanceWhy(r.Context(), fsm.InstanceID(r.PathValue("id")))
		},
		"GET /v1/waits":    func(*http.Request) (any, error) { return d.Waits(), nil },
		"POST /v1/stop":    func(*http.Request) (any, error) { d.Stop(); return struct{}{}, nil },
		"GET /v1/recovery": func(r *http.Request) (any, error) { return d.PlanRecovery(r.Context()) },
		"POST /v1/recovery": withBody(func(r *http.Request, in admin.RecoveryChoice) (any, error) {
			return struct{}{}, d.Recover(r.Context(), in)
		}),
		"GET /v1/programs": func(r *http.Request) (any, error) { return d.Programs(r.Context()) },
		"POST /v1/shutdown": withBody(func(r *http.Request, in admin.ShutdownRequest) (any, error) {
			return d.ShutDown(r.Context(), in)
		}),
		"POST /v1/restart": withBody(func(r *http.Request, in admin.Restart) (any, error) {
			return struct{}{}, d.Restart(r.Context(), in.Node)
		}),

		"GET /v1/placement": func(r *http.Request) (any, error) {
			q := r.URL.Query()
			var without []fsm.NodeID
			for _, n := range q["without"] {
				without = append(without, fsm.NodeID(n))
			}
			return d.Placement(r.Context(), q.Has("plan"), without)
		},
		"POST /v1/placement": withBody(func(r *http.Request, in admin.PlacementChange) (any, error) { return d.Place(r.Context(), in) }),

		"GET /v1/index": func(r *http.Request) (any, error) { return d.IndexGroups(r.Context()) },
		"POST /v1/index/split": withBody(func(r *http.Request, in admin.IndexSplit) (any, error) {
			return d.SplitIndex(r.Context(), in)
		}),
		"POST /v1/index/move": withBody(func(r *http.Request, in admin.IndexMove) (any, error) {
			return d.MoveIndex(r.Context(), in)
		}),

		"GET /v1/drain": func(r *http.Request) (any, error) {
			return d.Draining(r.Context(), fsm.NodeID(r.URL.Query().Get("node")), r.URL.Query().Has("instances-only"))
		},
		"POST /v1/cordon": withBody(func(r *http.Request, in admin.CordonChange) (any, error) { return d.Cordon(r.Context(), in) }),
		"POST /v1/drain":  withBody(func(r *http.Request, in admin.DrainChange) (any, error) { return d.Drain(r.Context(), in) }),

		"GET /v1/tokens": func(r *http.Request) (any, error) { return d.Tokens(r.Context()) },
		"POST /v1/tokens": withBody(func(r *http.Request, in admin.TokenRequest) (any, error) {
			return d.CreateToken(r.Context(), in)
		}),
		"DELETE /v1/tokens/{id}": func(r *http.Request) (any, error) {
			return struct{}{}, d.RevokeToken(r.Context(), r.PathValue("id"))
		},

		"POST /v1/kms/reset-policy": withBody(func(r *http.Request, in admin.KeyPolicyReset) (any, error) {
			return d.ResetKeyPolicy(r.Context(), in.Key)
		}),

		"GET /v1/images/catalog":    func(r *http.Request) (any, error) { return d.ImageCatalog(r.Context()) },
		"GET /v1/images/pulls/{id}": func(r *http.Request) (any, error) { return d.ImagePull(r.PathValue("id")) },
		"POST /v1/images/pulls": withBody(func(r *http.Request, in admin.ImagePullRequest) (any, error) {
			return d.PullImage(r.Context(), in)
		}),
		"POST /v1/images/{id}/publish": withBody(func(r *http.Request, in admin.ImagePublication) (any, error) {
			return struct{}{}, d.PublishImage(r.Context(), fsm.ImageID(r.PathValue("id")), in)
		}),
		"PUT /v1/images/catalog": withBody(func(r *http.Request, in admin.CatalogRelease) (any, error) {
			return d.AddCatalogRelease(r.Context(), in)
		}),
		"DELETE /v1/images/catalog/{reference}": func(r *http.Request) (any, error) {
			return struct{}{}, d.RemoveCatalogRelease(r.Context(), r.PathValue("reference"))
		},
		"GET /v1/images/aliases": func(r *http.Request) (any, error) { return d.ImageAliases(r.Context()) },
		"PUT /v1/images/aliases": withBody(func(r *http.Request, in admin.ImageAlias) (any, error) {
			return d.SetImageAlias(r.Context(), in)
		}),
		"DELETE /v1/images/aliases": func(r *http.Request) (any, error) {
			return struct{}{}, d.RemoveImageAlias(r.Context(), r.URL.Query().Get("name"))
		},
		"GET /v1/network/pools": func(r *http.Request) (any, error) { return d.AddressPools(r.Context()) },
		"POST /v1/network/pools": withBody(func(r *http.Request, in admin.AddressPool) (any, error) {
			return d.AddAddressPool(r.Context(), in)
		}),
		"DELETE /v1/network/pools": func(r *http.Request) (any, error) {
			return struct{}{}, d.RemoveAddressPool(r.Context(), r.URL.Query().Get("range"))
		},
		"GET /v1/network/bgp":  func(r *http.Request) (any, error) { return d.BGPPeers(r.Context()) },
		"POST /v1/network/bgp": withBody(func(r *http.Request, in admin.BGPPeer) (any, error) { return d.AddBGPPeer(r.Context(), in) }),
		"DELETE /v1/network/bgp": func(r *http.Request) (any, error) {
			return struct{}{}, d.RemoveBGPPeer(r.Context(), r.URL.Query().Get("address"))
		},
		"GET /v1/network/bridges": func(r *http.Request) (any, error) { return d.Bridges(r.Context()) },
		"PUT /v1/network/bridges": withBody(func(r *http.Request, in admin.Bridge) (any, error) {
			return d.SetBridge(r.Context(), in)
		}),
		"DELETE /v1/network/bridges": func(r *http.Request) (any, error) {
			return struct{}{}, d.RemoveBridge(r.Context(), fsm.SubnetID(r.URL.Query().Get("subnet")))
		},
		"GET /v1/network/trace": func(r *http.Request) (any, error) {
			in := r.URL.Query()
			return d.TraceNetwork(r.Context(), in.Get("from"), in.Get("to"), in.Get("port"))
		},

		"GET /v1/notification-targets": func(r *http.Request) (any, error) { return d.NotificationTargets(r.Context()) },
		"POST /v1/notification-targets": withBody(func(r *http.Request, in admin.NotificationTarget) (any, error) {
			return d.AddNotificationTarget(r.Context(), in)
		}),
		"DELETE /v1/notification-targets/{name}": func(r *http.Request) (any, error) {
			return struct{}{}, d.RemoveNotificationTarget(r.Context(), r.PathValue("name"))
		},
		"POST /v1/notification-targets/{name}/test": func(r *http.Request) (any, error) {
			return d.TestNotificationTarget(r.Context(), r.PathValue("name"))
		},
		"GET /v1/replication":         func(r *http.Request) (any, error) { return d.Replications(r.Context()) },
		"GET /v1/replication/targets": func(r *http.Request) (any, error) { return d.ReplicationTargets(r.Context()) },
		"POST /v1/replication/targets": withBody(func(r *http.Request, in admin.ReplicationTarget) (any, error) {
			return d.AddReplicationTarget(r.Context(), in)
		}),
		"POST /v1/replication/targets/test": withBody(func(r *http.Request, in admin.ReplicationTarget) (any, error) {
			return d.TestReplicationTarget(r.Context(), in)
		}),
		"DELETE /v1/replication/targets": func(r *http.Request) (any, error) {
			in := r.URL.Query()
			return struct{}{}, d.RemoveReplicationTarget(r.Context(), fsm.AccountID(in.Get("account")), fsm.BucketName(in.Get("bucket")))
		},
		"POST /v1/replication/resync": withBody(func(r *http.Request, in admin.ReplicationResync) (any, error) {
			return d.ResyncReplication(r.Context(), in)
		}),

		"GET /v1/observe": func(r *http.Request) (any, error) {
			seconds, err := strconv.Atoi(r.URL.Query().Get("seconds"))
			if err != nil {
				return nil, fmt.Errorf("seconds: %w", err)
			}
			return d.Observe(r.Context(), time.Duration(seconds)*time.Second)
		},
		"POST /v1/log-level":     withBody(func(r *http.Request, in admin.LogLevelChange) (any, error) { return d.LogLevel(r.Context(), in) }),
		"POST /v1/metrics/token": withBody(func(r *http.Request, in admin.ScrapeTokenRequest) (any, error) { return d.ScrapeToken(r.Context(), in) }),
		"GET /v1/backup":         func(r *http.Request) (any, error) { return d.BackupPlan(r.Context()) },
		"PUT /v1/backup":         withBody(func(r *http.Request, in admin.BackupSchedule) (any, error) { return d.ScheduleBackups(r.Context(), in) }),
		"POST /v1/backup/promote": func(r *http.Request) (any, error) {
			return d.PromoteRestored(r.Context())
		},
		"GET /v1/usage":        func(r *http.Request) (any, error) { return d.usage(r) },
		"GET /v1/capacity":     func(*http.Request) (any, error) { return d.CapacityHistory() },
		"GET /v1/alerts":       func(*http.Request) (any, error) { return d.Alerts() },
		"POST /v1/alerts/test": func(r *http.Request) (any, error) { return d.TestAlerts(r.Context()) },
		"PATCH /v1/alerts": withBody(func(r *http.Request, in admin.AlertChange) (any, error) {
			return d.ChangeAlerts(r.Context(), in)
		}),
		"POST /v1/backup/browse": withBody(func(r *http.Request, in admin.BrowseRequest) (any, error) {
			return d.BrowseBackup(r.Context(), in)
		}),
		"GET /v1/backup/restores": func(*http.Request) (any, error) { return d.RestoreJobs(), nil },
		"POST /v1/backup/restores": withBody(func(r *http.Request, in admin.RestoreRequest) (any, error) {
			return d.StartRestore(r.Context(), in)
		}),
		"DELETE /v1/backup/restores/{id}": func(r *http.Request) (any, error) {
			return struct{}{}, d.CancelRestore(r.PathValue("id"))
		},
		"POST /v1/backup/tested": withBody(func(r *http.Request, in admin.BackupRecipient) (any, error) {
			return in, d.BackupKeyTested(r.Context(), in.Recipient)
		}),
		"PUT /v1/backup/recipient": withBody(func(r *http.Request, in admin.BackupRecipient) (any, error) {
			return in, d.SetBackupRecipient(r.Context(), in.Recipient)
		}),

		"GET /v1/keys":  func(r *http.Request) (any, error) { return d.ClusterKeys(r.Context()) },
		"POST /v1/keys": withBody(func(r *http.Request, in admin.KeyChange) (any, error) { return d.RotateKeys(r.Context(), in) }),

		"GET /v1/settings": func(r *http.Request) (any, error) { return d.Settings(r.Context()) },
		"PATCH /v1/settings": withBody(func(r *http.Request, in admin.Settings) (any, error) {
			return d.ChangeSettings(r.Context(), in.Values)
		}),

		"GET /v1/accounts": func(r *http.Request) (any, error) { return d.Accounts(r.Context()) },
		"POST /v1/accounts": withBody(func(r *http.Request, in admin.NewAccount) (any, error) {
			return d.CreateAccount(r.Context(), in)
		}),
		"GET /v1/accounts/{account}": func(r *http.Request) (any, error) { return d.Account(r.Context(), r.PathValue("account")) },
		"PATCH /v1/accounts/{account}": withBody(func(r *http.Request, in admin.AccountChange) (any, error) {
			return d.ChangeAccount(r.Context(), r.PathValue("account"), in)
		}),
		"POST /v1/accounts/{account}/root-keys": func(r *http.Request) (any, error) {
			return d.CreateRootKey(r.Context(), r.PathValue("account"))
		},
		"GET /v1/accounts/{account}/access-keys": func(r *http.Request) (any, error) {
			return d.AccessKeys(r.Context(), r.PathValue("account"))
		},
		"POST /v1/accounts/{account}/access-keys": withBody(func(r *http.Request, in admin.KeyImport) (any, error) {
			return in.AccessKey, d.ImportAccessKey(r.Context(), r.PathValue("account"), in)
		}),
		"PATCH /v1/accounts/{account}/access-keys/{id}": withBody(func(r *http.Request, in admin.AccessKey) (any, error) {
			return struct{}{}, d.UpdateAccessKey(r.Context(), r.PathValue("account"), r.PathValue("id"), in.Inactive)
		}),
		"DELETE /v1/accounts/{account}/access-keys/{id}": func(r *http.Request) (any, error) {
			return struct{}{}, d.DeleteAccessKey(r.Context(), r.PathValue("account"), r.PathValue("id"))
		},
		"GET /v1/s3/quotas": func(r *http.Request) (any, error) {
			return d.BucketQuotas(r.Context(), r.URL.Query().Get("account"), fsm.BucketName(r.URL.Query().Get("bucket")))
		},
		"PUT /v1/s3/quotas": withBody(func(r *http.Request, in admin.BucketQuota) (any, error) {
			return d.SetBucketQuota(r.Context(), r.URL.Query().Get("account"), in)
		}),
		"POST /v1/accounts/{account}/data-keys": func(r *http.Request) (any, error) {
			return struct{}{}, d.RotateDataKey(r.Context(), r.PathValue("account"))
		},
		"GET /v1/issuers":    func(*http.Request) (any, error) { return d.Issuers() },
		"DELETE /v1/issuers": func(r *http.Request) (any, error) { return d.RemoveIssuer(r.Context(), r.URL.Query().Get("url")) },
		"POST /v1/issuers": withBody(func(r *http.Request, in admin.Issuer) (any, error) {
			return d.AllowIssuer(r.Context(), in)
		}),
		"PUT /v1/accounts/{account}/oidc-keys": withBody(func(r *http.Request, in admin.ProviderKeys) (any, error) {
			return d.PutProviderKeys(r.Context(), r.PathValue("account"), in)
		}),
		"POST /v1/events/credentials": withBody(func(r *http.Request, in admin.EventCredentialsRequest) (any, error) {
			return d.EventCredentials(r.Context(), in)
		}),
	}
	maps.Copy(calls, d.trustCalls())
	for _, m := range fsm.Managers() {
		calls["POST /v1/"+m.Service] = func(r *http.Request) (any, error) { return struct{}{}, d.SetUpService(r.Context(), m) }
	}
	return calls
}

// withBody decodes the request's JSON body for call.
func withBody[In any](call func(*http.Request, In) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		var in In
		if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
			return nil, err
		}
		return call(r, in)
	}
}

func (d *door) answer(w http.ResponseWriter, out any, err error) {
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		w.WriteHeader(http.StatusConflict)
		out = admin.Error{Message: err.Error()}
	}
	if err := json.NewEncoder(w).Encode(out); err != nil {
		d.log.Debug("admin response", "err", err)
	}
}

// stream writes a line for each step of an operation. If the operation fails before its first step, the answer is an
// ordinary error.
func (d *door) stream(w http.ResponseWriter, job func(say func(admin.Progress)) error) {
	flush, began := http.NewResponseController(w), false
	say := func(p admin.Progress) {
		if !began {
			w.Header().Set("Content-Type", "application/x-ndjson")
			began = true
		}
		if err := errors.Join(json.NewEncoder(w).Encode(p), flush.Flush()); err != nil {
			d.log.Debug("admin progress", "err", err)
		}
	}
	switch err := job(say); {
	case err != nil && began:
		say(admin.Progress{Error: err.Error()})
	case err != nil:
		d.answer(w, nil, err)
	}
}

// change returns the forecast of a change of membership, or carries the change out and streams its steps.
func (d *door) change(w http.ResponseWriter, r *http.Request) {
	var ch admin.Change
	if err := json.NewDecoder(r.Body).Decode(&ch); err != nil {
		d.answer(w, nil, err)
		return
	}
	if ch.DryRun {
		effect, err := d.Forecast(r.Context(), ch)
		d.answer(w, effect, err)
		return
	}
	d.stream(w, func(say func(admin.Progress)) error { return d.Change(r.Context(), ch, say) })
}

// bundle writes the files of each node as soon as they are there.
func (d *door) bundle(w http.ResponseWriter, r *http.Request) {
	began := false
	err := d.Bundle(r.Context(), func(files admin.NodeFiles) {
		began = true
		if err := json.NewEncoder(w).Encode(files); err != nil {
			d.log.Debug("admin response", "err", err)
		}
	})
	switch {
	case err != nil && !began:
		d.answer(w, nil, err)
	case err != nil:
		panic(http.ErrAbortHandler) // so that nobody takes it for complete
	}
}

// audit writes audit events, one a line, starting at an index of the log. With ?follow=true it continues with new
// events until the client disconnects.
func (d *door) audit(w http.ResponseWriter, r *http.Request) {
	in := r.URL.Query()
	q := operator.AuditQuery{Account: in.Get("account"), Follow: in.Get("follow") == "true"}
	if text := in.Get("from"); text != "" {
		var err error
		if q.From, err = strconv.ParseUint(text, 10, 64); err != nil {
			d.answer(w, nil, fmt.Errorf("invalid --from %q: expected a log index", text))
			return
		}
	}
	flush, began := http.NewResponseController(w), false
	err := d.Audit(r.Context(), q, func(events []json.RawMessage) error {
		if !began {
			w.Header().Set("Content-Type", "application/x-ndjson")
			began = true
		}
		for _, e := range events {
			if _, err := w.Write(append(e, '\n')); err != nil {
				return err
			}
		}
		return flush.Flush()
	})
	switch {
	case err != nil && !began:
		d.answer(w, nil, err)
	case err != nil && r.Context().Err() == nil:
		d.log.Debug("audit tail", "err", err)
	}
}
