import { Download, RotateCcw, Share2 } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { ask, attempt, call } from '../lib/api';
import { noteCommand, quoted } from '../lib/commands';
import { bytes, time } from '../lib/format';
import { useAction, useLoad } from '../lib/load';
import { objects, words } from '../text';
import { Button, Copied, Facts, Failure, LinkButton, Loading } from '../ui/basic';
import { Dialog, useConfirm } from '../ui/dialog';
import { Choice, Form, Text, Tick } from '../ui/form';
import { TagEditor } from '../ui/tags';
import { objectURL } from './upload';

interface Props {
	bucket: string;
	name: string;
	version: string | undefined;
	marker: boolean; // the version is a delete marker
	changed: () => void;
	close: () => void;
}

// ObjectDialog shows an object or one of its versions, and what can be done with it.
export function ObjectDialog({ bucket, name, version, marker, changed, close }: Props) {
	const of = { Bucket: bucket, Key: name, ...(version ? { VersionId: version } : {}) };
	const head = useLoad(
		async (signal) => {
			const [about, tags, lock] = await Promise.all([
				marker ? undefined : call('s3/HeadObject', of, signal),
				attempt('s3/GetObjectTagging', of, signal),
				attempt('s3/GetObjectLockConfiguration', { Bucket: bucket }, signal),
			]);
			return { about, tags: tags && (tags.TagSet ?? []), lock };
		},
		[bucket, name, version, marker],
	);
	const file = name.split('/').pop() || name;
	const [share, setShare] = useState(false);
	const about = head.data?.about;
	const at = version ? `versionId=${encodeURIComponent(version)}&` : '';
	const [confirm, dialog] = useConfirm(() => {
		changed();
		close();
	});
	const CopySource = `${bucket}/${encodeURIComponent(name)}?versionId=${encodeURIComponent(version ?? '')}`;
	const restore = () =>
		confirm({
			title: objects.restore,
			action: objects.restore,
			warning: objects.restoreWarning,
			act: () => call('s3/CopyObject', { Bucket: bucket, Key: name, CopySource }),
		});
	const undelete = () =>
		confirm({
			title: objects.undelete,
			action: objects.undelete,
			warning: objects.undeleteWarning,
			act: () => call('s3/DeleteObject', of),
		});
	return (
		<Dialog title={file} close={close} wide>
			{!head.data ? (
				<>
					<Failure of={head.error} />
					{head.loading && <Loading />}
				</>
			) : (
				<>
					<div class="actions">
						{about && (
							<>
								<LinkButton
									kind="main"
									icon={Download}
									href={objectURL(
										bucket,
										name,
										`${at}response-content-disposition=${encodeURIComponent(`attachment; filename*=UTF-8''${encodeURIComponent(file)}`)}`,
									)}
									download={file}
								>
									{objects.download}
								</LinkButton>
								<Button icon={Share2} onClick={() => setShare(!share)} aria-expanded={share}>
									{objects.share}
								</Button>
							</>
						)}
						{version && (
							<Button icon={RotateCcw} onClick={marker ? undelete : restore}>
								{marker ? objects.undelete : objects.restore}
							</Button>
						)}
					</div>
					{dialog}
					{share && <Share bucket={bucket} name={name} version={version} />}
					{about && (
						<>
							<Preview
								url={objectURL(bucket, name, at)}
								type={about.ContentType ?? ''}
								size={about.ContentLength ?? 0}
								name={file}
							/>
							<Facts
								rows={[
									[words.name, <Copied key="k" text={`s3://${bucket}/${name}`} />],
									[objects.size, bytes(about.ContentLength)],
									[objects.type, about.ContentType],
									[objects.modified, time(about.LastModified)],
									[objects.storageClass, about.StorageClass ?? 'STANDARD'],
									[objects.encryption, about.ServerSideEncryption],
									[objects.version, about.VersionId],
									[objects.etag, about.ETag && <code>{about.ETag.replaceAll('"', '')}</code>],
									...Object.entries(about.Metadata ?? {}).map(([k, v]): [string, string] => [`x-amz-meta-${k}`, v]),
								]}
							/>
							{head.data.tags && (
								<TagEditor
									tags={head.data.tags}
									save={async (tags) => {
										await call('s3/PutObjectTagging', { ...of, Tagging: { TagSet: tags } });
										head.reload();
									}}
								/>
							)}
							{(head.data.lock || about.ObjectLockLegalHoldStatus || about.ObjectLockMode) && (
								<Lock
									of={of}
									mode={about.ObjectLockMode}
									until={about.ObjectLockRetainUntilDate}
									hold={about.ObjectLockLegalHoldStatus === 'ON'}
									done={head.reload}
								/>
							)}
						</>
					)}
				</>
			)}
		</Dialog>
	);
}

const longestText = 64 << 10;

// Preview shows what a browser can show without running anything of it.
function Preview({ url, type, size, name }: { url: string; type: string; size: number; name: string }) {
	const isText =
		/^text\/|json|xml|javascript|yaml|x-sh/.test(type) ||
		(/octet-stream|^$/.test(type) && /\.(txt|log|md|csv|ya?ml|toml|ini|conf|sh|tf)$/i.test(name));
	const text = useLoad(
		async (signal) => {
			if (!isText || size === 0) {
				return '';
			}
			const response = await fetch(url, { signal, headers: { Range: `bytes=0-${longestText - 1}` } });
			return response.ok ? response.text() : '';
		},
		[url],
	);
	if (type.startsWith('image/')) {
		return <img class="preview" src={url} alt={name} />;
	}
	if (type.startsWith('video/')) {
		// biome-ignore lint/a11y/useMediaCaption: the file is the user's
		return <video class="preview" src={url} controls aria-label={name} />;
	}
	if (type.startsWith('audio/')) {
		// biome-ignore lint/a11y/useMediaCaption: the file is the user's
		return <audio src={url} controls aria-label={name} />;
	}
	if (isText && text.data) {
		return (
			<pre class="preview text" tabIndex={0} role="region" aria-label={objects.preview}>
				{text.data}
			</pre>
		);
	}
	return isText && size > 0 ? null : <p class="quiet">{objects.noPreview}</p>;
}

function Share({ bucket, name, version }: { bucket: string; name: string; version: string | undefined }) {
	const [seconds, set] = useState('3600');
	const [link, setLink] = useState<{ url: string; expires: string }>();
	const make = useAction(async () => {
		setLink(await ask('POST', 'share', { Bucket: bucket, Key: name, Version: version ?? '', Seconds: Number(seconds) }));
		noteCommand(`aws s3 presign ${quoted(`s3://${bucket}/${name}`)} --expires-in ${seconds}`);
	});
	return (
		<div class="card">
			<p class="quiet">{objects.shareHint}</p>
			<Form action={objects.makeLink} busy={make.busy} error={make.error} send={() => void make.run()}>
				<Choice
					label={objects.shareFor}
					value={seconds}
					set={set}
					options={[
						['900', objects.minutes(15)],
						['3600', objects.hours(1)],
						['43200', objects.hours(12)],
					]}
				/>
			</Form>
			{link && (
				<>
					<Copied text={link.url} block />
					<p class="quiet">{objects.linkUntil(time(link.expires))}</p>
				</>
			)}
		</div>
	);
}

interface LockProps {
	of: { Bucket: string; Key: string; VersionId?: string };
	mode: string | undefined;
	until: string | undefined;
	hold: boolean;
	done: () => void;
}

function Lock({ of, mode, until, hold, done }: LockProps) {
	const [kind, setKind] = useState(mode ?? 'GOVERNANCE');
	const [day, setDay] = useState(until?.slice(0, 10) ?? '');
	// S3 changes the mode of a governance retention only with a bypass. It is not sent to shorten one.
	const tightens = mode === 'GOVERNANCE' && kind === 'COMPLIANCE' && day >= (until?.slice(0, 10) ?? '');
	const retain = () =>
		call('s3/PutObjectRetention', {
			...of,
			BypassGovernanceRetention: tightens || undefined,
			Retention: { Mode: kind, RetainUntilDate: `${day}T00:00:00Z` },
		});
	const keep = useAction(async () => {
		if (kind === 'COMPLIANCE') {
			confirm({ title: objects.saveRetention, action: objects.saveRetention, warning: objects.complianceWarning, act: retain });
		} else {
			await retain();
			done();
		}
	});
	const setHold = (Status: 'ON' | 'OFF') => call('s3/PutObjectLegalHold', { ...of, LegalHold: { Status } });
	const holding = useAction(async () => {
		await setHold('ON');
		done();
	});
	const [confirm, dialog] = useConfirm(done);
	const release = () =>
		confirm({
			title: objects.forget(objects.hold),
			action: words.remove,
			warning: objects.holdWarning,
			act: () => setHold('OFF'),
		});
	return (
		<fieldset>
			<legend>{objects.lock}</legend>
			<Tick
				label={objects.hold}
				hint={objects.holdHint}
				value={hold}
				disabled={holding.busy}
				set={(on) => (on ? void holding.run() : release())}
			/>
			<Failure of={holding.error} />
			<Form action={objects.saveRetention} busy={keep.busy} error={keep.error} send={() => void keep.run()}>
				<Choice
					label={objects.mode}
					value={kind}
					set={setKind}
					options={[
						['GOVERNANCE', objects.governance],
						['COMPLIANCE', objects.compliance],
					]}
				/>
				<Text label={objects.until} hint={objects.retentionHint} type="date" value={day} set={setDay} required />
			</Form>
			{dialog}
		</fieldset>
	);
}
