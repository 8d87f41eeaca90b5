/** A request to the sealing worker. Passphrases never leave the browser. */
export type SealRequest =
  | { readonly id: number; readonly kind: 'seal'; readonly text: string; readonly passphrase: string }
  | { readonly id: number; readonly kind: 'open'; readonly sealed: string; readonly passphrase: string }

/** The worker's response: the sealed or unsealed text, or an error. */
export type SealResponse =
  | { readonly id: number; readonly isDone: true; readonly text: string }
  | { readonly id: number; readonly isDone: false; readonly fault: SealFault }

/** An error serialized for transfer from the worker to the page. */
export interface SealFault {
  readonly code: string
  readonly message: string
  readonly hint: string | undefined
}
