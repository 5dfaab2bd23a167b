import type { AddressPool, Status } from '../api.gen';
import { operate } from '../lib/api';

export const nodeName = (id: string) => id.replace(/^n-/, '');

export const listMembers = async (signal: AbortSignal) => (await operate<Status>('GET', 'status', undefined, signal)).members;

export const listPools = (signal: AbortSignal) => operate<AddressPool[]>('GET', 'network/pools', undefined, signal);

// startOfDay returns the Unix time at which a chart's axis shows a date.
export const startOfDay = (day: string) => Date.parse(`${day}T00:00`) / 1000;
