import type { Authority } from '@muster/protocol/orders/signed-definition.ts'

/** Who has a signing key. */
export interface KnownSigner {
  readonly accountId: string
  /** The name of the owner's client, or the login of the co-administrator. */
  readonly name: string
}

/** Finds the owner's client or the co-administrator that has a signing key. */
export function findSigner({ keyring, access }: Authority, signingKey: string): KnownSigner | undefined {
  const client = keyring.clients.find(({ signing }) => signing === signingKey)
  if (client !== undefined) return { accountId: keyring.accountId, name: client.name }
  const administrator = access?.administrators.find(({ clients }) =>
    clients.some(({ signing }) => signing === signingKey),
  )
  return administrator && { accountId: administrator.accountId, name: administrator.login }
}
