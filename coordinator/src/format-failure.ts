import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'

/** The output for a failed command. */
export interface FormattedFailure {
  readonly message: string
  /** The next step. */
  readonly hint?: string
}

/** Formats an error for the terminal. System errors from `listen` get a readable message and a hint. */
export function formatFailure(error: unknown): FormattedFailure {
  const message = messageOf(error)
  if (!(error instanceof Error)) return { message }
  if ('hint' in error && typeof error.hint === 'string') return { message, hint: error.hint }
  if (!('syscall' in error) || error.syscall !== 'listen') return { message }
  const { address = '', port = '' } = error as { readonly address?: string; readonly port?: number }
  const endpoint = `${address.includes(':') ? `[${address}]` : address}:${port}`
  switch (systemCode(error)) {
    case 'EADDRINUSE':
      return {
        message: `Another program is already listening on ${endpoint}`,
        hint: 'Stop it, or choose another port with --listen. Port 0 picks a free port.',
      }
    case 'EADDRNOTAVAIL':
      return { message: `${address} is not an address of this machine`, hint: 'Choose another address with --listen.' }
    case 'EACCES':
      return {
        message: `Permission denied to listen on ${endpoint}`,
        hint: 'Choose a port above 1023 with --listen, and put a reverse proxy in front.',
      }
    default:
      return { message }
  }
}
