package actions

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// CustomerKey returns the KMS key that a request names by its id, its alias, or the ARN of either.
func (r *Request) CustomerKey(text *string) Target {
	kind, id := r.needs.kind("kms", "key"), aws.ToString(text)
	if r.View != nil {
		if x, ok := (fsm.KeyScope{Region: r.needs.region, Account: r.Account()}).Resolve(r.View, id); x != nil {
			return kind.named(r.env, string(x.ID))
		} else if ok {
			ring, _ := fsm.KeyRings.Get(r.View, r.Account())
			return kind.named(r.env, ring.ID)
		}
	}
	if strings.HasPrefix(id, "arn:") { // of another account, or unknown here
		return kind.exactly(r.env, id)
	}
	if strings.HasPrefix(id, "alias/") {
		return kind.any(r.env)
	}
	return kind.named(r.env, id)
}

// madeBy returns the key that has made a ciphertext. The key of another account is not named, because a denial would tell it.
func (r *Request) madeBy(ciphertext []byte, named *string) Target {
	if named != nil {
		return r.CustomerKey(named)
	}
	id, ok := fsm.KeyOf(ciphertext)
	if ok && r.View != nil {
		ok = r.CustomerKey(aws.String(string(id))).Found
	}
	if !ok {
		return r.needs.kind("kms", "key").any(r.env)
	}
	return r.CustomerKey(aws.String(string(id)))
}

func (r *Request) alias(name *string) Target {
	return r.needs.kind("kms", "alias").named(r.env, strings.TrimPrefix(aws.ToString(name), "alias/"))
}

func createKey(r *Request, in *kms.CreateKeyInput) {
	//lint:ignore SA1019 older clients send CustomerMasterKeySpec
	spec := cmp.Or(string(in.KeySpec), string(in.CustomerMasterKeySpec))
	x, tags := Everything, keyTags(in.Tags)
	x.Facts = keyProperties(spec, string(in.KeyUsage), string(in.Origin), aws.ToBool(in.MultiRegion))
	for _, t := range in.Tags {
		x.Tags = append(x.Tags, fsm.Tag{Key: aws.ToString(t.TagKey), Value: aws.ToString(t.TagValue)})
	}
	r.Need(x, tags, bypassKey(in.BypassPolicyLockoutSafetyCheck))
	if len(tags) > 0 {
		r.NeedAction("kms:TagResource", x, tags)
	}
}

const symmetricDefault = "SYMMETRIC_DEFAULT"

// keyProperties returns the condition keys of a key's type, also by their deprecated names. "" is the default.
func keyProperties(spec, usage, origin string, multiRegion bool) []Fact {
	spec, usage = cmp.Or(spec, symmetricDefault), cmp.Or(usage, "ENCRYPT_DECRYPT")
	out := []Fact{
		{"kms:keyspec", spec}, {"kms:customermasterkeyspec", spec},
		{"kms:keyusage", usage}, {"kms:customermasterkeyusage", usage},
		{"kms:keyorigin", cmp.Or(origin, "AWS_KMS")}, {"kms:multiregion", strconv.FormatBool(multiRegion)},
	}
	if multiRegion {
		out = append(out, Fact{"kms:multiregionkeytype", "PRIMARY"})
	}
	return out
}

func keyTags(tags []types.Tag) (out []Fact) {
	for _, t := range tags {
		out = append(out, RequestTag(aws.ToString(t.TagKey), aws.ToString(t.TagValue))...)
	}
	return out
}

// bypassKey is absent unless the check is bypassed: the KMS guide's example policy tests it with the operator Null.
func bypassKey(bypass bool) []Fact {
	if !bypass {
		return nil
	}
	return Key("kms:bypasspolicylockoutsafetycheck", "true")
}

// requestAlias returns the alias by which a request names its key, if it does.
func requestAlias(id *string) []Fact {
	if _, name, ok := strings.Cut(aws.ToString(id), "alias/"); ok {
		return Key("kms:requestalias", "alias/"+name)
	}
	return nil
}

// cryptoKeys returns the condition keys of a cryptographic operation.
func cryptoKeys(id *string, algorithm types.EncryptionAlgorithmSpec, pairs map[string]string) []Fact {
	out := append(requestAlias(id), Fact{"kms:encryptionalgorithm", cmp.Or(string(algorithm), symmetricDefault)})
	return append(out, encryptionContext(pairs)...)
}

func encryptionContext(pairs map[string]string) (out []Fact) {
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		out = append(out,
			Fact{"kms:encryptioncontext:" + strings.ToLower(name), pairs[name]}, Fact{"kms:encryptioncontextkeys", name})
	}
	return out
}

func encrypt(r *Request, in *kms.EncryptInput) {
	r.Need(r.CustomerKey(in.KeyId), cryptoKeys(in.KeyId, in.EncryptionAlgorithm, in.EncryptionContext))
}

func decrypt(r *Request, in *kms.DecryptInput) {
	r.Need(r.madeBy(in.CiphertextBlob, in.KeyId), cryptoKeys(in.KeyId, in.EncryptionAlgorithm, in.EncryptionContext))
}

func generateDataKey(r *Request, in *kms.GenerateDataKeyInput) {
	r.Need(r.CustomerKey(in.KeyId), cryptoKeys(in.KeyId, "", in.EncryptionContext))
}

func generateSealedDataKey(r *Request, in *kms.GenerateDataKeyWithoutPlaintextInput) {
	r.Need(r.CustomerKey(in.KeyId), cryptoKeys(in.KeyId, "", in.EncryptionContext))
}

func generateKeyPair(r *Request, in *kms.GenerateDataKeyPairInput) {
	r.Need(r.CustomerKey(in.KeyId), cryptoKeys(in.KeyId, "", in.EncryptionContext),
		Key("kms:datakeypairspec", Chosen(in.KeyPairSpec)...))
}

func generateSealedKeyPair(r *Request, in *kms.GenerateDataKeyPairWithoutPlaintextInput) {
	r.Need(r.CustomerKey(in.KeyId), cryptoKeys(in.KeyId, "", in.EncryptionContext),
		Key("kms:datakeypairspec", Chosen(in.KeyPairSpec)...))
}

func signingKeys(algorithm types.SigningAlgorithmSpec, kind types.MessageType) []Fact {
	return []Fact{{"kms:signingalgorithm", string(algorithm)}, {"kms:messagetype", cmp.Or(string(kind), "RAW")}}
}

func signMessage(r *Request, in *kms.SignInput) {
	r.Need(r.CustomerKey(in.KeyId), requestAlias(in.KeyId), signingKeys(in.SigningAlgorithm, in.MessageType))
}

func verifySignature(r *Request, in *kms.VerifyInput) {
	r.Need(r.CustomerKey(in.KeyId), requestAlias(in.KeyId), signingKeys(in.SigningAlgorithm, in.MessageType))
}

func generateMAC(r *Request, in *kms.GenerateMacInput) {
	r.Need(r.CustomerKey(in.KeyId), requestAlias(in.KeyId), Key("kms:macalgorithm", Chosen(in.MacAlgorithm)...))
}

func verifyMAC(r *Request, in *kms.VerifyMacInput) {
	r.Need(r.CustomerKey(in.KeyId), requestAlias(in.KeyId), Key("kms:macalgorithm", Chosen(in.MacAlgorithm)...))
}

func deriveSharedSecret(r *Request, in *kms.DeriveSharedSecretInput) {
	r.Need(r.CustomerKey(in.KeyId), requestAlias(in.KeyId),
		Key("kms:keyagreementalgorithm", Chosen(in.KeyAgreementAlgorithm)...))
}

func getPublicKey(r *Request, in *kms.GetPublicKeyInput) {
	r.Need(r.CustomerKey(in.KeyId), requestAlias(in.KeyId))
}

func getParametersForImport(r *Request, in *kms.GetParametersForImportInput) {
	r.Need(r.CustomerKey(in.KeyId), Key("kms:wrappingalgorithm", Chosen(in.WrappingAlgorithm)...),
		Key("kms:wrappingkeyspec", Chosen(in.WrappingKeySpec)...))
}

func importKeyMaterial(r *Request, in *kms.ImportKeyMaterialInput) {
	keys := Key("kms:expirationmodel", cmp.Or(string(in.ExpirationModel), "KEY_MATERIAL_EXPIRES"))
	if in.ValidTo != nil {
		keys = append(keys, Fact{"kms:validto", strconv.FormatInt(in.ValidTo.Unix(), 10)})
	}
	r.Need(r.CustomerKey(in.KeyId), keys)
}

func reEncrypt(r *Request, in *kms.ReEncryptInput) {
	from, to := r.madeBy(in.CiphertextBlob, in.SourceKeyId), r.CustomerKey(in.DestinationKeyId)
	same := Key("kms:reencryptonsamekey", strconv.FormatBool(from.ARN == to.ARN))
	r.NeedAction("kms:ReEncryptFrom", from, same,
		cryptoKeys(in.SourceKeyId, in.SourceEncryptionAlgorithm, in.SourceEncryptionContext))
	r.NeedAction("kms:ReEncryptTo", to, same,
		cryptoKeys(in.DestinationKeyId, in.DestinationEncryptionAlgorithm, in.DestinationEncryptionContext))
}

func describeKey(r *Request, in *kms.DescribeKeyInput) {
	r.Need(r.CustomerKey(in.KeyId), requestAlias(in.KeyId))
}

func putKeyPolicy(r *Request, in *kms.PutKeyPolicyInput) {
	r.Need(r.CustomerKey(in.KeyId), bypassKey(in.BypassPolicyLockoutSafetyCheck))
}

func enableKeyRotation(r *Request, in *kms.EnableKeyRotationInput) {
	days := cmp.Or(in.RotationPeriodInDays, aws.Int32(365))
	r.Need(r.CustomerKey(in.KeyId), Key("kms:rotationperiodindays", Given(days)...))
}

// unknownUsage fails closed: Hive does not record when a key was last used, so a policy that protects keys in use
// protects all of them.
func unknownUsage() []Fact { return Key("kms:trailingdayswithoutkeyusage", principal.Undecided) }

func disableKey(r *Request, in *kms.DisableKeyInput) { r.Need(r.CustomerKey(in.KeyId), unknownUsage()) }

func scheduleKeyDeletion(r *Request, in *kms.ScheduleKeyDeletionInput) {
	days := cmp.Or(in.PendingWindowInDays, aws.Int32(30))
	r.Need(r.CustomerKey(in.KeyId), unknownUsage(), Key("kms:schedulekeydeletionpendingwindowindays", Given(days)...))
}

func tagKey(r *Request, in *kms.TagResourceInput) { r.Need(r.CustomerKey(in.KeyId), keyTags(in.Tags)) }

func untagKey(r *Request, in *kms.UntagResourceInput) {
	r.Need(r.CustomerKey(in.KeyId), Key("aws:tagkeys", in.TagKeys...))
}

func createAlias(r *Request, in *kms.CreateAliasInput) {
	r.Need(r.alias(in.AliasName))
	r.Need(r.CustomerKey(in.TargetKeyId))
}

// updateAlias needs the permission on the alias, on its old key and on its new one.
func updateAlias(r *Request, in *kms.UpdateAliasInput) {
	r.Need(r.alias(in.AliasName))
	r.Need(r.CustomerKey(in.AliasName))
	r.Need(r.CustomerKey(in.TargetKeyId))
}

func deleteAlias(r *Request, in *kms.DeleteAliasInput) {
	r.Need(r.alias(in.AliasName))
	r.Need(r.CustomerKey(in.AliasName))
}

func findCustomerKey(v *fsm.View, owner fsm.AccountID, id string) (Record, bool) {
	x, ok := fsm.CustomerKeys.Get(v, fsm.CustomerKeyID(id))
	if !ok || x.Account != owner {
		return Record{}, false
	}
	return recordOfKey(v, &x), true
}

func recordOfKey(v *fsm.View, x *fsm.CustomerKey) Record {
	origin := types.OriginTypeAwsKms
	if x.External {
		origin = types.OriginTypeExternal
	}
	r := Record{Tags: x.Tags, Facts: keyProperties(x.Spec, x.Usage, string(origin), x.MultiRegion)}
	for _, alias := range fsm.AliasesOf(v, x.Account) {
		if alias.Key == x.ID {
			r.lists = append(r.lists, Fact{"kms:resourcealiases", alias.Name})
		}
	}
	return r
}

// NextKeyPolicy returns what the caller will need to replace the policy of a key. The key need not be stored yet.
func (n *Needs) NextKeyPolicy(v *fsm.View, c *principal.Caller, x *fsm.CustomerKey) protocol.Access {
	r, kind := &Request{env: &env{needs: n, View: v, Caller: c}}, n.kind("kms", "key")
	arn := kind.ARNOf(c.Account, string(x.ID))
	r.NeedAction("kms:PutKeyPolicy", Target{ARN: arn, Kind: kind, Record: recordOfKey(v, x)})
	return r.out[0]
}

// KeyUse returns what a caller needs when a service ("s3", "ec2", "ssm") uses a key on its behalf. The policy of an AWS
// managed key allows that to the whole account.
func (n *Needs) KeyUse(service string, c *principal.Caller, use principal.KeyUse) (need protocol.Access, err error) {
	name := service + ".amazonaws.com"
	via := []Fact{
		{"kms:viaservice", service + "." + n.region + ".amazonaws.com"}, {"aws:viaawsservice", "true"},
		{"aws:calledvia", name}, {"aws:calledviafirst", name}, {"aws:calledvialast", name},
	}
	err = n.view(func(v *fsm.View) error {
		r := &Request{env: &env{needs: n, View: v, Caller: c}, Action: "kms:" + use.Operation}
		if keys := cryptoKeys(nil, "", use.Context); use.Key == "" {
			r.NeedNoDeny(r.Action, r.managedKey(service), via, keys)
		} else {
			r.Need(r.CustomerKey(&use.Key), via, keys)
		}
		need = r.out[0]
		return nil
	})
	return need, err
}

// managedKey returns the AWS managed key of a service. It is any key until its first use has created it.
func (r *Request) managedKey(service string) Target {
	if service == "ec2" {
		service = "ebs"
	}
	ring, _ := fsm.KeyRings.Get(r.View, r.Account())
	x := r.needs.kind("kms", "key").named(r.env, ring.ID)
	x.Facts, x.lists = keyProperties("", "", "", false), Key("kms:resourcealiases", "alias/aws/"+service)
	return x
}

// onKey is the rule of an operation on the key in its member KeyId.
func onKey[In any]() Rule {
	return Rule{reflect.TypeFor[In](), func(r *Request, in any) {
		id, _ := reflect.ValueOf(in).Elem().FieldByName("KeyId").Interface().(*string)
		r.Need(r.CustomerKey(id))
	}}
}
