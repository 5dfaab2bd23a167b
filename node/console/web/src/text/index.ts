// All texts that people read. A further language is a folder beside en, with the same names.
export * from './en';
