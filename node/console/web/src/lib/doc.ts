// Doc is a JSON object of unknown shape, such as a configuration that the user has typed.
export type Doc = Record<string, unknown>;

export const isDoc = (value: unknown): value is Doc => typeof value === 'object' && value !== null && !Array.isArray(value);

// docs returns the objects in a list, and none for any other value.
export const docs = (value: unknown): Doc[] => (Array.isArray(value) ? value.filter(isDoc) : []);

// get returns the value at a path with dots, such as Rules.0.Status.
export function get(doc: unknown, at: string): unknown {
	return at.split('.').reduce((v, name) => (isDoc(v) ? v[name] : Array.isArray(v) ? v[Number(name)] : undefined), doc);
}
