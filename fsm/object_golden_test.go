package fsm

var bucketGolden = []Command{
	&CreateBucket{Name: "bucket", Owner: "123456789012", Region: "ap-southeast-2", Created: 1_700_000_000_123, Tags: goldenTags},
	&SetBucketPolicy{Name: "bucket", Policy: BucketPolicy{
		Owner: "123456789012", Text: "{}", Trusted: []Trusted{{ARN: "arn:aws:iam::123456789012:user/u", ID: "AIDAAAAAAAAAAAAAAAAAA"}}, Public: true,
	}},
	&SetPublicAccessBlock{Name: "bucket", Block: PublicAccessBlock{Owner: "123456789012", BlockACLs: true, IgnoreACLs: true, Policy: true, Restrict: true}, Remove: true},
	&SetBucketSetting{Name: "bucket", Owner: "123456789012", Setting: "versioning", Value: "Suspended"},
	&BeginDeleteBucket{Name: "bucket", Rev: 7},
	&ReopenBucket{Name: "bucket", Rev: 8},
	&RemoveBucket{Name: "bucket", Rev: 9},
	&OpenGate{Name: "bucket", Owner: "123456789012", Born: 5, Seq: 7},
	&SealGate{Name: "bucket", Owner: "123456789012", Born: 5, Seq: 8},
	&RemoveGate{Name: "bucket", Seq: 8},
}

func goldenRef() *BlobRef { return &BlobRef{ID: BlobID{1, 2, 3}, Partition: 4, K: 2, M: 1, Size: 5} }

var goldenOwed = []Owed{{Shard: 2, Node: "n-node3", Keepers: []NodeID{"n-node1", "n-node2"}}}

var goldenHeaders = ObjectHeaders{
	ContentType: "text/plain", CacheControl: "no-cache", ContentDisposition: "inline",
	ContentEncoding: "gzip", ContentLanguage: "mi", Expires: 1_700_000_000, Redirect: "/other",
	UserMeta: map[string]string{"colour": "red"}, Tags: map[string]string{"team": "blue"},
}

var goldenSum = Checksum{Alg: 1, Sum: []byte{9, 8, 7, 6}, Composite: true}

var goldenObject = Object{
	ObjectHead:    ObjectHead{Size: 5, Modified: 1_700_000_000_123, MD5: []byte{1, 2, 3}, Parts: 2, Sum: goldenSum},
	ObjectHeaders: goldenHeaders, Blob: goldenRef(), Upload: "upload",
}

var objectGolden = []Command{
	&PutObject{
		Bucket: "bucket", Born: 5, Key: "a/b", Object: goldenObject, Owed: goldenOwed,
		Precondition: Precondition{Absent: true, ETag: "aa"},
	},
	&DeleteObjects{
		Bucket: "bucket", Born: 5, Keys: []string{"a", "b"}, Now: 1_700_000_000_124,
		Precondition: Precondition{Absent: true, ETag: "aa"},
	},
	&SetObjectTags{Bucket: "bucket", Born: 5, Key: "a/b", Tags: map[string]string{"k": "v"}},
	&DeleteVersions{
		Bucket: "bucket", Born: 5, Versions: []ObjectVersion{{Key: "a/b", Version: "null"}}, Now: 1_700_000_000_124,
		Precondition: Precondition{Absent: true, ETag: "aa"},
	},
	&SetObjectACL{Bucket: "bucket", Born: 5, Key: "a/b", Version: "null", Grants: ACL{{To: AllUsers, May: RightRead}}},
	&CreateUpload{Bucket: "bucket", Born: 5, Key: "a/b", ID: "upload", Upload: Upload{
		ObjectHeaders: goldenHeaders, Initiated: 1_700_000_000_123,
		Initiator: "arn:aws:iam::123456789012:user/x", Sum: goldenSum,
	}},
	&PutPart{Bucket: "bucket", Key: "a/b", ID: "upload", Number: 3, Owed: goldenOwed, Part: Part{
		Size: 5, Modified: 1_700_000_000_123, MD5: []byte{1, 2, 3}, Sum: goldenSum, Blob: goldenRef(),
	}},
	&CompleteUpload{
		Bucket: "bucket", Key: "a/b", ID: "upload", Parts: []PartChoice{{Number: 3, Rev: 77}},
		Object: goldenObject, Precondition: Precondition{Absent: true, ETag: "aa"},
	},
	&AbortUpload{Bucket: "bucket", Key: "a/b", ID: "upload", Now: 1_700_000_000_124},
	&ResealObjects{Values: []Resealed{{Table: "object", Key: "bucket\x00key", Old: []byte{1}, New: []byte{2}}}},
	&SetObjectKey{
		Bucket: "bucket", Born: 5, Key: "a/b", Version: "null", Now: 1_700_000_000_124, Old: []byte{1, 2},
		Crypt: Crypt{Kind: SSEKMS, Key: []byte{3, 4}, Context: "e30=", BucketKey: true, CustomerKey: "key"},
	},
	&RestoreObject{Bucket: "bucket", Born: 5, Key: "a/b", Version: "null", Now: 1_700_000_000_124, Until: 1_800_000_000_000},
	&SetObjectLock{
		Bucket: "bucket", Born: 5, Key: "a/b", Version: "null", Now: 1_700_000_000_124, Hold: HoldOn, Bypass: true,
		Retention: Retention{Mode: Compliance, Until: 1_800_000_000_000},
	},
	&ApplyLifecycle{
		Bucket: "bucket", Born: 5, Now: 1_700_000_000_124, Marker: NewVersionID(1, [12]byte{2}), Null: true, Class: "STANDARD_IA",
		Versions: []SeenVersion{{Key: "a/b", Version: NewVersionID(2, [12]byte{3}), Rev: 7}},
	},
	&BeginSpan{End: "bucket\x00z"},
	&ReleaseKeys{Span{"bucket\x00a", "bucket\x00z"}},
	&AdoptKeys{
		Span: Span{"bucket\x00a", "bucket\x00z"}, Last: true, Rev: 9, Notice: 4, Notify: true,
		Buckets: []MovedBucket{{Name: "bucket", Gate: Gate{
			Owner: "123456789012", Born: 5, Seq: 6, Sealed: true, Versioning: VersioningEnabled,
			Lock: BucketLock{true, Governance, 1, 2},
		}, Metered: true}},
		Records: []MovedRecord{{Table: "part", Key: []byte("u\x00\x01"), Record: []byte{0xa0}, Upload: "bucket\x00k\x00u"}},
	},
	&DropKeys{From: "bucket\x00a"},
	&CloseSpan{Attempt: 1, Notice: 2},
	&ExtendSpan{Merge: Merge{Span{"bucket\x00a", "bucket\x00z"}, 1, 2, true}, Floor: 2},
	&ResetSpan{Span: Span{"bucket\x00a", "bucket\x00z"}, Seen: &Span{"bucket\x00a", "bucket\x00m"}},
	&MeterBucket{Bucket: "bucket", Remove: true},
	&ReviseImported{
		Bucket: "bucket", Born: 5, Key: "k", Version: "v", Imported: Imported{"v", "e", 1, true}, Now: 2, Delete: true,
		Headers: ObjectHeaders{"t", "c", "d", "e", "l", 3, "r", map[string]string{"a": "b"}, map[string]string{"c": "d"}},
		Lock:    ObjectLock{Retention{Governance, 4}, HoldOn},
	},
	&RenameObject{Rename: goldenRename},
	&BeginRename{RenameAttempt{goldenRename, "u"}},
	&CommitRename{RenameAttempt{goldenRename, "u"}, ObjectContent{
		Object: goldenObject, Owed: []OwedShards{{Ref: *goldenRef(), Owed: goldenOwed}},
		Parts: []Part{{Size: 5, Modified: 1, MD5: []byte{1}, Sum: goldenSum, Blob: goldenRef()}},
	}},
	&AbortRename{RenameAttempt{goldenRename, "u"}, 9},
	&EndRename{Source: "bucket\x00a/b", ID: "u", Committed: true},
	&ForgetReceipts{Receipts: []SeenReceipt{{Key: "bucket\x00c\x005\x00t", Rev: 8}}},
	&ReplaceBlobs{Bucket: "bucket", Key: "a/b", Version: "null", Now: 1_700_000_000_124, Blobs: []BlobReplacement{{
		Part: 2, Old: BlobID{1}, New: BlobRef{ID: BlobID{2}, Partition: 1030, K: 6, M: 2, Size: 1 << 20},
		Owed: []Owed{{Shard: 7, Node: "n-node1", Keepers: []NodeID{"n-node2"}}},
	}}},
	&ForgetRenames{Before: 1_700_000_000_124},
	&SettleReplica{Bucket: "bucket", Key: "a/b", Version: NewVersionID(1, [12]byte{2}), To: "copies", Changes: 3, As: "other", Failed: true},
	&TellLateReplicas{Late: []LateReplica{{Copy: NewReplicaKey("bucket", "copies", "a/b", NewVersionID(1, [12]byte{2})), Told: ReplicaTold{Event: "OperationMissedThreshold", Rule: "r", Why: "w"}}}},
	&QueueReplicas{
		Bucket: "bucket", Born: 5, Wishes: []ReplicaWish{{Key: "a/b", Version: NewVersionID(1, [12]byte{2}), To: []BucketName{"copies"}}},
		Resync: &Resync{Started: 1_700_000_000_124, From: "a/c", Done: true, Queued: 7, Again: true},
	},
}

var goldenRename = Rename{
	Bucket: "bucket", Born: 5, From: "a/b", FromRev: 7, To: "c", ToRev: new(uint64(6)), Token: "t", Asked: []byte{1},
	Now: 1_700_000_000_124,
}
