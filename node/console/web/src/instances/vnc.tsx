import RFB from '@novnc/novnc';
import { useEffect, useRef } from 'preact/hooks';
import { instances } from '../text';
import { Button } from '../ui/basic';
import { open } from './tunnel';

// ScreenView is connected to an instance's screen as long as it is shown.
export default function ScreenView({ id, label, ended }: { id: string; label: string; ended: (why: string) => void }) {
	const place = useRef<HTMLDivElement>(null);
	const screen = useRef<RFB | undefined>(undefined);
	const end = useRef(ended);
	end.current = ended;
	useEffect(() => {
		const socket = open(id, 'screen');
		let why = '';
		socket.addEventListener('close', (e) => {
			why = e.reason;
		});
		const rfb = new RFB(place.current as HTMLDivElement, socket, { shared: true });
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
	return (
		<div class="stack">
			<div>
				<Button onClick={() => screen.current?.sendCtrlAltDel()}>{instances.ctrlAltDel}</Button>
			</div>
			<div class="screen" ref={place} />
		</div>
	);
}
