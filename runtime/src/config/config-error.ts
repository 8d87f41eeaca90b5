import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/** `missing` a required key · `invalid` an unknown key or a bad value · `unreadable` the file cannot be read. */
export type ConfigErrorCode = 'missing' | 'invalid' | 'unreadable'

/** A configuration that cannot be used; exit code 78. */
export class ConfigError extends CodedError<ConfigErrorCode> {}
