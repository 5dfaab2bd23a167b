export { access } from './access';
export { cluster } from './cluster';
export { words } from './common';
export { instances } from './instances';
export { networks } from './networks';
export { objects } from './objects';
export { overview } from './overview';
export { shell } from './shell';
