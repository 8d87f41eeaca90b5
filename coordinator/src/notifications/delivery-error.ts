import { CodedError } from '@muster/protocol/errors/coded-error.ts'

/** A failed delivery. The channel's owner sees the message, so it has no URL and no text from the remote server. */
export class DeliveryError extends CodedError<'forbidden' | 'unreachable' | 'rejected'> {}
