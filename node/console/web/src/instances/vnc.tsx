import RFB from '@novnc/novnc';
import { useEffect, useRef } from 'preact/hooks';
import { instances } from '../text';
import { Button } from '../ui/basic';
import { useConfirm } from '../ui/dialog';
import { open } from './tunnel';

// ScreenView is connected to an instance's screen as long as it is shown.
export default function ScreenView({ id, label, ended }: { id: string; label: string; ended: (why: string) => void }) {
	const place = useRef<HTMLDivElement>(null);
	const screen = useRef<RFB | undefined>(undefined);
	const end = useRef(ended);
	end.current = ended;
	useEffect(() => {
		if (!place.current) {
			return;
		}
		const socket = open(id, 'screen');
		let why = '';
		socket.addEventListener('close', (e) => {
			why = e.reason;
		});
		const rfb = new RFB(place.current, socket, { shared: true });
		rfb.scaleViewport = true;
		rfb.focusOnClick = true;
		rfb.addEventListener('disconnect', () => end.current(why));
		rfb.addEventListener('connect', () => rfb.focus());
		place.current?.querySelector('canvas')?.setAttribute('aria-label', label);
		place.current?.querySelector('canvas')?.setAttribute('role', 'application');
		screen.current = rfb;
		return () => {
			end.current = () => undefined;
			rfb.disconnect();
		};
	}, [id, label]);
	const [confirm, dialog] = useConfirm(() => screen.current?.focus());
	const send = () =>
		confirm({
			title: instances.ctrlAltDel,
			action: instances.ctrlAltDel,
			warning: instances.ctrlAltDelAsk,
			act: async () => screen.current?.sendCtrlAltDel(),
		});
	return (
		<div class="stack">
			<div>
				<Button onClick={send}>{instances.ctrlAltDel}</Button>
				{dialog}
			</div>
			<div class="screen" ref={place} />
		</div>
	);
}
