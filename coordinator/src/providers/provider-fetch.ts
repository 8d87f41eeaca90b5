import { createBufferedFetch } from '@muster/runtime/http/create-fetch.ts'

const MAX_RESPONSE_BYTES = 4 * 2 ** 20

/** Replaces the global `fetch` in the libraries that send requests to an identity provider. */
export const providerFetch = createBufferedFetch(MAX_RESPONSE_BYTES)
