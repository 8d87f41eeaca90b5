import { type Field, integer, text } from '@muster/runtime/config/config.ts'
import { optionalText } from '../settings/setting-decoders.ts'

/** Settings of the `process` driver. */
export const PROCESS_FIELDS = {
  /** Parent of all machine folders. Defaults to a subfolder of the agent's state folder. */
  folder: optionalText,
  /** The `muster-agent` executable that simulates a machine: a path, or a name to look up in `PATH`. */
  agent_program: { decode: text, default: 'muster-agent' } as Field<string>,
  max_machines: { decode: integer(0, 10_000), default: undefined } as Field<number | undefined>,
} as const
