// What the console uses of noVNC, which has no types of its own. Source: its docs/API.md.
declare module '@novnc/novnc' {
	export default class RFB extends EventTarget {
		constructor(target: HTMLElement, channel: WebSocket | string, options?: { shared?: boolean });
		scaleViewport: boolean;
		focusOnClick: boolean;
		focus(): void;
		disconnect(): void;
		sendCtrlAltDel(): void;
	}
}
