// The terminal writes styles into the page. The page's policy forbids that, but not to set the same styles by script, as is done here.

const make = document.createElement.bind(document);

// create makes an element as document.createElement does, except that its styles are set by script.
function create(name: string, options?: ElementCreationOptions): HTMLElement {
	if (name === 'style') {
		return styleElement();
	}
	const element = make(name, options);
	const set = element.setAttribute.bind(element);
	element.setAttribute = (attribute, value) => {
		if (attribute === 'style') {
			element.style.cssText = value;
		} else {
			set(attribute, value);
		}
	};
	return element;
}

// styleElement returns an element whose text becomes a style sheet of the page until it is removed.
function styleElement(): HTMLElement {
	const element = make('template');
	const sheet = new CSSStyleSheet();
	document.adoptedStyleSheets.push(sheet);
	Object.defineProperty(element, 'textContent', { get: () => '', set: (text: string) => sheet.replaceSync(text) });
	const remove = element.remove.bind(element);
	element.remove = () => {
		document.adoptedStyleSheets = document.adoptedStyleSheets.filter((s) => s !== sheet);
		remove();
	};
	return element;
}

// styleDocument is the page's document, as the terminal is to use it.
export function styleDocument(): Document {
	return new Proxy(document, {
		get(target, name) {
			if (name === 'createElement') {
				return create;
			}
			const value: unknown = Reflect.get(target, name, target);
			return typeof value === 'function' ? value.bind(target) : value;
		},
	});
}

// withStyles runs what makes elements with the page's own document, past styleDocument.
export function withStyles(act: () => void): void {
	document.createElement = create;
	try {
		act();
	} finally {
		document.createElement = make;
	}
}
