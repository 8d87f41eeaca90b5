import fastifyCompress from '@fastify/compress'
import { API_BASE } from '@muster/protocol/wire/common.ts'
import type { App } from '../parts.ts'

/**
 * Routes whose responses are worth compressing and contain no secrets. Compressed length reveals repeated content, so
 * an attacker who can inject text next to a secret could guess it (BREACH). Context bodies, tokens, messages and
 * machine reports are therefore never compressed.
 */
const WITHOUT_SECRETS: readonly string[] = [
  `${API_BASE}/contexts`,
  `${API_BASE}/contexts/:id/versions`,
  `${API_BASE}/clusters`,
  `${API_BASE}/clusters/:id/mesh`,
  '/openapi.json',
  '/docs/json',
  '/docs/static/*',
]

/** Enables compression for selected dynamic routes. Call it before they are registered. */
export async function compressResponses(app: App): Promise<void> {
  app.addHook('onRoute', (route) => {
    if (WITHOUT_SECRETS.includes(route.url)) route.compress = {}
  })
  // Requests are not decompressed: that would bypass the body size limits.
  await app.register(fastifyCompress, { global: false, globalDecompression: false, encodings: ['br', 'gzip'] })
}
