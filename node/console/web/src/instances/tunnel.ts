// open connects to the serial console or the screen of an instance.
export function open(instance: string, way: 'serial' | 'screen'): WebSocket {
	const socket = new WebSocket(`wss://${location.host}/-/instances/${encodeURIComponent(instance)}/${way}`, ['binary']);
	socket.binaryType = 'arraybuffer';
	return socket;
}
