import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { ConsoleRefusal } from '@muster/protocol/wire/consoles.ts'

/** Why the agent of a cloud does not show a console; exit code 1 (`unknown-client`: 77; 75 where a later try may help). */
export class ConsoleError extends CodedError<ConsoleRefusal> {}
