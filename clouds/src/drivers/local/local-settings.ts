import type { GuestNotice } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { type ConfigOf, type Field, integer } from '@muster/runtime/config/config.ts'
import { optionalText } from '../settings/setting-decoders.ts'

/** Settings of the `local` driver. */
export const LOCAL_FIELDS = {
  /** Holds the machines and the volumes. Both folders default to subfolders of the agent's state folder. */
  folder: optionalText,
  images_folder: optionalText,
  /** The quota of all machines together. By default it follows from the computer's size. */
  cpus: { decode: integer(0, 4096), default: undefined } as Field<number | undefined>,
  memory_gib: { decode: integer(0, 65_536), default: undefined } as Field<number | undefined>,
} as const

export type LocalSettings = ConfigOf<typeof LOCAL_FIELDS>

/** Refuses other accounts, because QEMU's NAT leads to the computer's loopback interface. */
export function localGuestNotice(): GuestNotice {
  return {
    message: "This cloud accepts no guests, because its machines can reach private services on its owner's computer.",
    hint: 'To share a computer, install Incus on it.',
  }
}
