import type { S3ObjectIdentifier } from '../api.gen';
import { ApiError, call } from '../lib/api';

// batch is how many objects a request deletes at most.
const batch = 1000;

// remove deletes objects, and tells how many are gone.
async function remove(bucket: string, keys: S3ObjectIdentifier[]): Promise<void> {
	for (let i = 0; i < keys.length; i += batch) {
		const out = await call('s3/DeleteObjects', { Bucket: bucket, Delete: { Objects: keys.slice(i, i + batch), Quiet: true } });
		const first = out.Errors?.[0];
		if (first) {
			throw new ApiError(first.Code ?? '', `${first.Key}: ${first.Message}`);
		}
	}
}

// removeBelow deletes all objects whose keys begin with a prefix.
async function removeBelow(bucket: string, prefix: string, tell: (n: number) => void): Promise<void> {
	for (;;) {
		const page = await call('s3/ListObjectsV2', { Bucket: bucket, Prefix: prefix });
		const keys = (page.Contents ?? []).map((o) => ({ Key: o.Key ?? '' }));
		if (keys.length === 0) {
			return;
		}
		await remove(bucket, keys);
		tell(keys.length);
	}
}

// removeChosen deletes objects, versions and folders.
export async function removeChosen(
	bucket: string,
	chosen: { key: string; folder: boolean; version?: string | undefined }[],
	tell: (n: number) => void,
): Promise<void> {
	let gone = 0;
	const count = (n: number) => {
		gone += n;
		tell(gone);
	};
	const files = chosen.filter((c) => !c.folder);
	await remove(
		bucket,
		files.map((c) => ({ Key: c.key, ...(c.version ? { VersionId: c.version } : {}) })),
	);
	count(files.length);
	for (const c of chosen.filter((x) => x.folder)) {
		await removeBelow(bucket, c.key, count);
	}
}

// emptyBucket deletes every version of every object, and unfinished uploads.
export async function emptyBucket(bucket: string, tell: (n: number) => void): Promise<void> {
	let gone = 0;
	for (;;) {
		const page = await call('s3/ListObjectVersions', { Bucket: bucket });
		const keys = [...(page.Versions ?? []), ...(page.DeleteMarkers ?? [])].map((v) => ({
			Key: v.Key ?? '',
			VersionId: v.VersionId ?? 'null',
		}));
		if (keys.length === 0) {
			break;
		}
		await remove(bucket, keys);
		gone += keys.length;
		tell(gone);
	}
	const open = await call('s3/ListMultipartUploads', { Bucket: bucket });
	for (const u of open.Uploads ?? []) {
		await call('s3/AbortMultipartUpload', { Bucket: bucket, Key: u.Key ?? '', UploadId: u.UploadId ?? '' });
	}
}
