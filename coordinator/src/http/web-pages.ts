import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join, relative } from 'node:path'
import fastifyStatic from '@fastify/static'
import type { FastifyRequest } from 'fastify'
import type { App } from '../parts.ts'

/** Matches assets with a content hash in their name, including precompressed ones. */
const HASHED = /\/assets\/[^/]+-[A-Za-z0-9_-]{8,}\.[a-z0-9]+(\.gz)?$/

/**
 * Serves the built web UI.
 *
 * @param webRoot - folder with `index.html`; if it is missing, only the API is served
 * @returns whether the web UI is served
 */
export async function servePages(app: App, webRoot: string | undefined): Promise<boolean> {
  if (webRoot === undefined || !existsSync(join(webRoot, 'index.html'))) return false
  await app.register(fastifyStatic, {
    root: webRoot,
    serve: false,
    cacheControl: false,
    preCompressed: true,
    setHeaders: (reply, path) => {
      reply.header('cache-control', HASHED.test(path) ? 'public, max-age=31536000, immutable' : 'no-cache')
    },
  })
  const files = await pagesIn(webRoot)
  // One wildcard route: each route costs a few KiB, and there are hundreds of files.
  app.get<{ Params: { readonly '*': string } }>('/*', { schema: { hide: true } }, ({ params }, reply) => {
    const path = params['*'].replace(/(?<=^|\/)$/, 'index.html')
    return files.has(path) ? reply.sendFile(path) : reply.callNotFound()
  })
  return true
}

/** Lists the files below a folder, except precompressed variants. */
async function pagesIn(folder: string): Promise<ReadonlySet<string>> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true })
  const files = entries.filter((entry) => entry.isFile() && !entry.name.endsWith('.gz'))
  return new Set(files.map(({ parentPath, name }) => relative(folder, join(parentPath, name))))
}

/** Whether an unknown path belongs to the web UI's client-side router. */
export function isPageRequest(request: FastifyRequest): boolean {
  const isRead = request.method === 'GET' || request.method === 'HEAD'
  // An identity provider may put its address into the query.
  const path = request.url.split('?', 1)[0] ?? ''
  const isOurs = !/^\/(api|dist|docs|assets|problems|metrics|livez|readyz|openapi\.json|\.well-known)(\/|$)/.test(path)
  const isFile = /\.[a-z0-9]+$/i.test(path)
  return isRead && isOurs && !isFile && (request.headers.accept ?? '').includes('text/html')
}
