import { Terminal } from '@xterm/xterm';
import { useEffect, useRef } from 'preact/hooks';
import { styleDocument, withStyles } from './styledocument';
import { open } from './tunnel';

// A serial console does not tell its size. This is what systems take for granted.
const size = { cols: 80, rows: 24 };

// SerialTerminal is connected to an instance as long as it is shown.
export default function SerialTerminal({ id, label, ended }: { id: string; label: string; ended: (why: string) => void }) {
	const place = useRef<HTMLDivElement>(null);
	const end = useRef(ended);
	end.current = ended;
	useEffect(() => {
		const box = place.current;
		if (!box) {
			return;
		}
		const terminal = new Terminal({
			...size,
			documentOverride: styleDocument(),
			fontFamily: 'ui-monospace, Menlo, Consolas, "DejaVu Sans Mono", monospace',
			fontSize: 14,
			scrollback: 10_000,
			screenReaderMode: true,
			theme: { background: '#16140f', foreground: '#f1eee6' },
		});
		terminal.attachCustomKeyEventHandler((e) => {
			if (e.ctrlKey && e.altKey && e.code === 'KeyQ') {
				terminal.blur();
				return false;
			}
			return true;
		});
		withStyles(() => terminal.open(box));
		terminal.textarea?.setAttribute('aria-label', label);
		terminal.focus();
		const socket = open(id, 'serial');
		socket.onmessage = (m: MessageEvent<ArrayBuffer>) => terminal.write(new Uint8Array(m.data));
		socket.onclose = (e) => end.current(e.reason);
		const send = new TextEncoder();
		terminal.onData((text) => socket.readyState === WebSocket.OPEN && socket.send(send.encode(text)));
		terminal.onBinary(
			(text) => socket.readyState === WebSocket.OPEN && socket.send(Uint8Array.from(text, (c) => c.charCodeAt(0))),
		);
		return () => {
			socket.onclose = null;
			socket.close();
			terminal.dispose();
		};
	}, [id, label]);
	return <div class="serial" ref={place} />;
}
