import type { GuestNotice } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { type Field, flag, integer, text } from '@muster/runtime/config/config.ts'
import { currency, money, optionalText } from '../settings/setting-decoders.ts'

/** Settings of the `process` driver. */
export const PROCESS_FIELDS = {
  /** Parent of all machine folders. Defaults to a subfolder of the agent's state folder. */
  folder: optionalText,
  /** The `muster-agent` executable that simulates a machine: a path, or a name to look up in `PATH`. */
  agent_program: { decode: text, default: 'muster-agent' } as Field<string>,
  max_machines: { decode: integer(0, 10_000), default: undefined } as Field<number | undefined>,
  /** The size that the flavor reports. Nothing enforces it. */
  cpus: { decode: integer(1, 1024), default: undefined } as Field<number | undefined>,
  memory_mib: { decode: integer(1, 2 ** 24), default: undefined } as Field<number | undefined>,
  /** A made-up hourly price of a machine, for trying costs and budgets. */
  price: { decode: money, default: undefined } as Field<number | undefined>,
  currency: { decode: currency, default: 'EUR' } as Field<string>,
  /** Whether other accounts may use the cloud, although their commands then run as the agent's user. */
  allow_guests: { decode: flag, default: false } as Field<boolean>,
} as const

/** Refuses guests unless the settings allow them, because a process is no boundary. */
export function processGuestNotice({ allow_guests }: { readonly allow_guests: boolean }): GuestNotice | undefined {
  if (allow_guests) return undefined
  return {
    message: "This cloud accepts no guests, because its machines are processes that can read the agent's keys.",
    hint: 'If you trust your guests with this host, set "allow_guests = on" under [process] in the agent\'s config file, and restart the agent.',
  }
}
