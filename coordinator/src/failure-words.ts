import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'

/** What a person at the terminal is told when a command fails. */
export interface FailureWords {
  readonly message: string
  /** The next step. */
  readonly hint?: string
}

/** Words for an error. Those of the system about the address to listen at have a code and no next step. */
export function failureWords(error: unknown): FailureWords {
  const message = messageOf(error)
  if (!(error instanceof Error)) return { message }
  if ('hint' in error && typeof error.hint === 'string') return { message, hint: error.hint }
  if (!('syscall' in error) || error.syscall !== 'listen') return { message }
  const { address = '', port = '' } = error as { readonly address?: string; readonly port?: number }
  const place = `${address.includes(':') ? `[${address}]` : address}:${port}`
  switch (systemCode(error)) {
    case 'EADDRINUSE':
      return {
        message: `Another program listens at ${place} already`,
        hint: 'End it, or choose another port with --listen. Port 0 takes a free one.',
      }
    case 'EADDRNOTAVAIL':
      return { message: `${address} is no address of this machine`, hint: 'Choose another one with --listen.' }
    case 'EACCES':
      return {
        message: `This program may not listen at ${place}`,
        hint: 'Choose a port above 1023 with --listen, and let a proxy pass requests on.',
      }
    default:
      return { message }
  }
}
