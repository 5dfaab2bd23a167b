import { store } from '../lib/store';

type Theme = 'light' | 'dark';

const kept = localStorage.getItem('theme');
const wish = matchMedia('(prefers-color-scheme: dark)');

export const theme = store<Theme>(kept === 'dark' || kept === 'light' ? kept : wish.matches ? 'dark' : 'light');

const show = () => {
	document.documentElement.dataset.theme = theme.get();
};
show();
theme.watch(show);
wish.addEventListener('change', () => !localStorage.getItem('theme') && theme.set(wish.matches ? 'dark' : 'light'));

export function switchTheme(): void {
	theme.set((t) => (t === 'dark' ? 'light' : 'dark'));
	localStorage.setItem('theme', theme.get());
}
