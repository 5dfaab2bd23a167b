import { useState } from 'preact/hooks';
import type { CloudtrailEvent } from '../api.gen';
import { call } from '../lib/api';
import { get } from '../lib/doc';
import { time } from '../lib/format';
import { useLoad } from '../lib/load';
import { access } from '../text';
import { Badge, Button, Empty } from '../ui/basic';
import { Dialog } from '../ui/dialog';
import { Choice, Form, Text } from '../ui/form';
import { JSONEditor } from '../ui/lazy';
import { Table } from '../ui/table';

const most = 50; // events of an answer

interface Search {
	by: string;
	text: string;
	days: number;
}

// Trail searches the audit trail of the account.
export function Trail() {
	const [by, setBy] = useState('');
	const [text, setText] = useState('');
	const [days, setDays] = useState('7');
	const [search, setSearch] = useState<Search>({ by: '', text: '', days: 7 });
	const [pages, setPages] = useState(1);
	const [shown, setShown] = useState<CloudtrailEvent>();
	const found = useLoad(
		async (signal) => {
			const events: CloudtrailEvent[] = [];
			let token: string | undefined;
			for (let page = 0; page < pages && (page === 0 || token); page++) {
				const out = await call(
					'cloudtrail/LookupEvents',
					{
						MaxResults: most,
						StartTime: new Date(Date.now() - search.days * 86400_000).toISOString(),
						...(search.by && search.text ? { LookupAttributes: [{ AttributeKey: search.by, AttributeValue: search.text }] } : {}),
						...(token ? { NextToken: token } : {}),
					},
					signal,
				);
				events.push(...(out.Events ?? []));
				token = out.NextToken;
			}
			return { events, more: token !== undefined };
		},
		[search, pages],
	);
	return (
		<>
			<Form
				action={access.search}
				busy={found.loading}
				error={found.error}
				send={() => {
					setPages(1);
					setSearch({ by, text, days: Number(days) });
				}}
			>
				<div class="grid">
					<Choice label={access.searchBy} value={by} set={setBy} options={Object.entries(access.attributes)} />
					{by && <Text label={access.searchFor} value={text} set={setText} required />}
					<Choice
						label={access.since}
						value={days}
						set={setDays}
						options={['1', '7', '30', '90'].map((d) => [d, access.days(Number(d))])}
					/>
				</div>
			</Form>
			<Table
				label={access.trail}
				partial
				rows={found.data?.events ?? (found.error ? null : undefined)}
				id={(e) => e.EventId ?? ''}
				empty={<Empty title={access.noEvents} />}
				columns={[
					{ name: access.when, value: (e) => e.EventTime, show: (e) => time(e.EventTime) },
					{
						name: access.event,
						value: (e) => e.EventName,
						show: (e) => (
							<button type="button" class="link" onClick={() => setShown(e)}>
								{e.EventName}
							</button>
						),
					},
					{ name: access.who, value: (e) => e.Username },
					{ name: access.about, value: (e) => e.Resources?.map((r) => r.ResourceName).join(', '), wide: true },
					{
						name: access.result,
						value: errorOf,
						show: (e) => <Badge tone={errorOf(e) ? 'bad' : 'good'}>{errorOf(e) || access.ok}</Badge>,
					},
				]}
			/>
			{found.data?.more && (
				<Button busy={found.loading} onClick={() => setPages(pages + 1)}>
					{access.more}
				</Button>
			)}
			{shown && (
				<Dialog title={shown.EventName ?? access.details} close={() => setShown(undefined)} wide>
					<JSONEditor
						label={access.details}
						value={JSON.stringify(JSON.parse(shown.CloudTrailEvent ?? '{}'), null, 2)}
						readOnly
					/>
				</Dialog>
			)}
		</>
	);
}

function errorOf(e: CloudtrailEvent): string {
	return String(get(JSON.parse(e.CloudTrailEvent ?? '{}'), 'errorCode') ?? '');
}
