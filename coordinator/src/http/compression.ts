import fastifyCompress from '@fastify/compress'
import { API_BASE } from '@muster/protocol/wire/common.ts'
import type { App } from '../parts.ts'

/**
 * Answers that are worth compressing and hold no secret. The length of a compressed answer tells whether two of its
 * parts are alike, so whoever can put words beside a secret could guess it (BREACH): texts of contexts, tokens, messages
 * and what machines report are never compressed here.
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

/** Compresses some answers that are made when they are asked for; to be called before their routes are registered. */
export async function compressAnswers(app: App): Promise<void> {
  app.addHook('onRoute', (route) => {
    if (WITHOUT_SECRETS.includes(route.url)) route.compress = {}
  })
  // Requests come as they are: one that grows when it is unpacked would get around the limits of bodies.
  await app.register(fastifyCompress, { global: false, globalDecompression: false, encodings: ['br', 'gzip'] })
}
