package s3import

import (
	"archive/zip"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"hive/node/admin"
)

// MinIOKey is the access key of a user or service account. Each becomes an IAM user, because those have only two keys
// and no policies per key.
type MinIOKey struct {
	admin.KeyImport
	Err error // why its permissions cannot be reproduced
}

type minioKey struct {
	SecretKey, Status, Parent string
	SessionPolicy             minioPolicy
	Expiration                time.Time
}

type minioPolicy struct {
	Version   string
	Statement []map[string]any
}

type minioExport struct {
	policies               map[string]minioPolicy
	users, serviceAccounts map[string]minioKey
	ofUser, ofGroup        map[string]struct{ Policy string }
	groups                 map[string]struct {
		Status  string
		Members []string
	}
	root string
}

// ReadMinIO reads the file of `mc admin cluster iam export`. root is the name of MinIO's root user, which it lacks,
// or "".
func ReadMinIO(path, root string) (keys []MinIOKey, err error) {
	archive, err := zip.OpenReader(path)
	if err != nil {
		return nil, fmt.Errorf("%s: expected the ZIP file of `mc admin cluster iam export`: %w", path, err)
	}
	defer archive.Close()
	e := minioExport{root: root}
	for name, into := range map[string]any{
		"policies": &e.policies, "users": &e.users, "svcaccts": &e.serviceAccounts, "groups": &e.groups,
		"user_mappings": &e.ofUser, "group_mappings": &e.ofGroup,
	} {
		if err := readJSON(archive, "iam-assets/"+name+".json", into); err != nil {
			return nil, fmt.Errorf("%s is not a valid export of `mc admin cluster iam export`: %w", path, err)
		}
	}
	for _, all := range []map[string]minioKey{e.users, e.serviceAccounts} {
		for _, id := range slices.Sorted(maps.Keys(all)) {
			k := all[id]
			key := MinIOKey{KeyImport: admin.KeyImport{Secret: k.SecretKey}}
			key.AccessKey = admin.AccessKey{ID: id, User: id, Inactive: k.Status != "enabled" && k.Status != "on"}
			key.NewUser, key.Err = e.permissions(id, k)
			keys = append(keys, key)
		}
	}
	return keys, nil
}

func readJSON(archive fs.FS, name string, into any) error {
	f, err := archive.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := json.NewDecoder(io.LimitReader(f, maxDocument)).Decode(into); err != nil {
		return fmt.Errorf("%s (at most %d MiB): %w", name, maxDocument>>20, err)
	}
	return nil
}

const (
	fullS3Access = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}`
	denyAfter    = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"*","Resource":"*",` +
		`"Condition":{"DateGreaterThan":{"aws:CurrentTime":%q}}}]}`
)

// permissions gives a service account the policies of its parent, with its own policy as the boundary.
func (e *minioExport) permissions(id string, k minioKey) (p *admin.Permissions, err error) {
	p = &admin.Permissions{Policies: map[string]string{}, Groups: map[string]map[string]string{}}
	user := cmp.Or(k.Parent, id)
	switch parent, known := e.users[user]; {
	case !known && user == e.root:
		p.Policies["minio-root"] = fullS3Access
	case !known:
		return nil, fmt.Errorf("its parent %q is not in the export: if that is the root user, use --minio-root", user)
	case k.Parent != "" && parent.Status != "enabled":
		return nil, fmt.Errorf("its parent %q is disabled", user)
	}
	if err := e.translateAll(p.Policies, e.ofUser[user].Policy, k.Parent); err != nil {
		return nil, err
	}
	for name, group := range e.groups {
		if group.Status != "enabled" || !slices.Contains(group.Members, user) {
			continue
		}
		into := p.Policies
		if k.Parent == "" {
			into = map[string]string{}
			p.Groups[name] = into
		}
		if err := e.translateAll(into, e.ofGroup[name].Policy, k.Parent); err != nil {
			return nil, err
		}
	}
	if k.Expiration.Unix() > 0 {
		p.Policies["expiration"] = fmt.Sprintf(denyAfter, k.Expiration.UTC().Format(time.RFC3339))
	}
	if len(k.SessionPolicy.Statement) > 0 {
		if p.Boundary, err = k.SessionPolicy.translate(k.Parent); err == nil && p.Boundary == "" {
			err = errors.New("its policy has no S3 actions")
		}
	}
	return p, err
}

// translateAll adds the policies in a comma-separated list.
func (e *minioExport) translateAll(into map[string]string, names, parent string) error {
	for name := range strings.FieldsFuncSeq(names, func(r rune) bool { return r == ',' }) {
		name = strings.TrimSpace(name)
		policy, ok := e.policies[name]
		if !ok {
			return fmt.Errorf("policy %s is not in the export", name)
		}
		document, err := policy.translate(parent)
		if err != nil {
			return fmt.Errorf("policy %s: %w", name, err)
		}
		if document != "" {
			into[name] = document
		}
	}
	return nil
}

// foreignKey matches keys that never have a value in Hive, so that a denial by them would have no effect.
var foreignKey = regexp.MustCompile(`\b(ldap:|jwt:|aws:groups)`)

// translate keeps only S3's actions, because "*" or "kms:*" would grant more in Hive. It returns "" if none remains. In
// MinIO, the user name of a service account is that of its parent.
func (p minioPolicy) translate(parent string) (string, error) {
	out := minioPolicy{Version: "2012-10-17"}
	for _, statement := range p.Statement {
		actions, ok := statement["Action"].([]any)
		if !ok || statement["NotAction"] != nil {
			return "", errors.New("only statements with a list of actions can be imported")
		}
		if foreignKey.MatchString(fmt.Sprint(statement["Condition"], statement["Resource"], statement["NotResource"])) {
			return "", errors.New("it uses condition keys that only MinIO has")
		}
		var kept []string
		for _, a := range actions {
			if action := fmt.Sprint(a); action == "*" || strings.HasPrefix(action, "s3:") {
				kept = append(kept, "s3:"+strings.TrimPrefix(action, "s3:"))
			}
		}
		if statement["Effect"] == "Deny" {
			kept = withVersionActions(kept)
		}
		if slices.Sort(kept); len(kept) > 0 {
			statement = maps.Clone(statement)
			statement["Action"] = slices.Compact(kept)
			for _, name := range []string{"Resource", "NotResource"} {
				if statement[name] != nil {
					statement[name] = withBuckets(statement[name], (statement["Effect"] == "Deny") == (name == "Resource"))
				}
			}
			delete(statement, "Sid") // IAM restricts its characters
			out.Statement = append(out.Statement, statement)
		}
	}
	if len(out.Statement) == 0 {
		return "", nil
	}
	raw, err := json.Marshal(out)
	if err != nil || parent == "" {
		return string(raw), err
	}
	document := strings.ReplaceAll(string(raw), "${aws:username}", parent)
	if strings.Contains(document, "aws:username") || strings.ContainsAny(parent, `"\*?$`) {
		return "", errors.New("it depends on the name of the parent user in a way that cannot be imported")
	}
	return document, nil
}

// withVersionActions closes a gap in a denial: AWS has separate actions for requests with a version ID.
func withVersionActions(actions []string) []string {
	for _, action := range actions {
		switch action {
		case "s3:GetObject", "s3:DeleteObject", "s3:GetObjectTagging", "s3:PutObjectTagging", "s3:DeleteObjectTagging":
			actions = append(actions, strings.Replace(action, "Object", "ObjectVersion", 1))
		case "s3:ListBucket":
			actions = append(actions, "s3:ListBucketVersions")
		}
	}
	return actions
}

// withBuckets adds the buckets that resources cover in MinIO, which matches a request for a bucket as "BUCKET/". The result
// is sorted, because each export has another order.
func withBuckets(resources any, restricts bool) (all []string) {
	list, ok := resources.([]any)
	if !ok {
		list = []any{resources}
	}
	for _, r := range list {
		pattern := fmt.Sprint(r)
		all = append(all, pattern)
		bucket, key, ok := strings.Cut(pattern, "/")
		// Any other wildcard in the bucket's name would also match further objects.
		exact := !strings.ContainsAny(bucket, "*?") || key != "" && strings.HasSuffix(bucket, "*")
		if ok && strings.Trim(key, "*") == "" && (exact || restricts) {
			all = append(all, bucket)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
