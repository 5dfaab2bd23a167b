import type { S3ObjectIdentifier } from '../api.gen';
import { ApiError, attempt, call, type In } from '../lib/api';
import { except } from '../lib/changes';
import { objects } from '../text';

// batch is how many objects a request deletes at most.
const batch = 1000;

type Batches = AsyncGenerator<S3ObjectIdentifier[]>;

interface Target {
	key: string;
	folder: boolean;
	version?: string | undefined;
}

// versionsOf lists the versions and delete markers of an object, or of everything in a folder.
async function* versionsOf(Bucket: string, { key, folder }: Target): Batches {
	const input: In<'s3/ListObjectVersions'> = { Bucket, Prefix: key };
	let previous: S3ObjectIdentifier[] = [];
	for (let more = true; more; ) {
		// The next page is read first: its marker is a version that the caller is about to delete.
		const page = await call('s3/ListObjectVersions', input);
		yield previous;
		previous = [...(page.Versions ?? []), ...(page.DeleteMarkers ?? [])]
			.filter((v) => folder || v.Key === key)
			.map((v) => ({ Key: v.Key, VersionId: v.VersionId ?? 'null' }));
		input.KeyMarker = page.NextKeyMarker;
		input.VersionIdMarker = page.NextVersionIdMarker;
		more = page.IsTruncated === true && (folder || page.NextKeyMarker === key);
	}
	yield previous;
}

async function* objectsIn(Bucket: string, Prefix: string): Batches {
	const input: In<'s3/ListObjectsV2'> = { Bucket, Prefix };
	do {
		const page = await call('s3/ListObjectsV2', input);
		yield (page.Contents ?? []).map(({ Key }) => ({ Key }));
		input.ContinuationToken = page.NextContinuationToken;
	} while (input.ContinuationToken);
}

// expand lists what deleting the targets has to delete.
async function* expand(bucket: string, targets: Target[], allVersions: boolean): Batches {
	const single = (t: Target) => !t.folder && (t.version !== undefined || !allVersions);
	const singles = targets.filter(single).map((t) => ({ Key: t.key, VersionId: t.version }));
	for (let i = 0; i < singles.length; i += batch) {
		yield singles.slice(i, i + batch);
	}
	for (const t of targets.filter((x) => !single(x))) {
		yield* allVersions ? versionsOf(bucket, t) : objectsIn(bucket, t.key);
	}
}

// checkLocks throws if Object Lock protects one of the versions.
async function checkLocks(Bucket: string, versions: Batches): Promise<void> {
	if (!(await attempt('s3/GetObjectLockConfiguration', { Bucket }))) {
		return;
	}
	for await (const some of versions) {
		for (const { Key = '', VersionId } of some) {
			const head = await attempt('s3/HeadObject', { Bucket, Key, VersionId });
			if (head?.ObjectLockLegalHoldStatus === 'ON' || Date.parse(head?.ObjectLockRetainUntilDate ?? '') > Date.now()) {
				throw new Error(objects.locked(Key));
			}
		}
	}
}

// removeObjects deletes objects, versions and folders, and reports how many are gone. Without allVersions, a versioned
// bucket only gets delete markers. A retry continues with what is left.
export async function removeObjects(
	Bucket: string,
	targets: Target[],
	allVersions: boolean,
	progress: (n: number) => void,
): Promise<void> {
	if (allVersions) {
		await checkLocks(Bucket, expand(Bucket, targets, true));
	}
	let gone = 0;
	for await (const Objects of expand(Bucket, targets, allVersions)) {
		if (Objects.length === 0) {
			continue;
		}
		const { Errors = [] } = await call('s3/DeleteObjects', { Bucket, Delete: { Objects, Quiet: true } });
		gone += Objects.length - Errors.length;
		progress(gone);
		if (Errors[0]) {
			throw new ApiError(Errors[0].Code ?? '', `${Errors[0].Key}: ${Errors[0].Message}`);
		}
	}
}

// removeBucket deletes a bucket with its contents. It empties the bucket only after S3 has answered that the contents
// are the sole obstacle, rather than a policy or an access point.
export async function removeBucket(Bucket: string, progress: (n: number) => void): Promise<void> {
	if (!(await call('s3/DeleteBucket', { Bucket }).catch(except(/^BucketNotEmpty$/)))) {
		await removeObjects(Bucket, [{ key: '', folder: true }], true, progress);
		await call('s3/DeleteBucket', { Bucket });
	}
}
