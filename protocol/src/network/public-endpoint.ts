/** Where other clouds reach a machine. */
export interface PublicEndpoint {
  readonly publicAddress: string
  /** Present if the address is a gateway's, which forwards this port; see `ForwardedEndpoint`. */
  readonly publicPort?: number
}

/** Extracts the endpoint from a message or a record. A port counts only together with its address. */
export function publicEndpointOf(
  source: { readonly publicAddress?: string | undefined; readonly publicPort?: number | undefined } | undefined,
): PublicEndpoint | undefined {
  const { publicAddress, publicPort } = source ?? {}
  if (publicAddress === undefined) return undefined
  return publicPort === undefined ? { publicAddress } : { publicAddress, publicPort }
}
