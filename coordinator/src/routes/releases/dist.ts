import { createHash } from 'node:crypto'
import { CHANNEL_PATTERN } from '@muster/protocol/wire/releases/release-manifest.ts'
import type { OpenedFile } from '@muster/runtime/files/read-file.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { ApiError, notFound } from '../../http/errors/api-error.ts'
import { problems } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import { decodeRange } from '../../releases/byte-range.ts'
import { createDownloads, type Downloads } from '../../releases/downloads.ts'

/** A download that makes no progress for this long is aborted. */
const STALL_MS = 60_000
/** Maximum duration of a download. The client can resume with Range. */
const DOWNLOAD_MS = 30 * 60_000
/** Bytes read and sent at a time. */
const CHUNK_BYTES = 64 * 1024
const tags = ['releases']
const BySum = Type.Object({ sha256: Type.String({ pattern: '^[0-9a-f]{64}$' }) })
const binary = { 'application/octet-stream': { schema: Type.String({ format: 'binary' }) } }

/**
 * Registers the release downloads for new machines. They need no authentication, and only their concurrency is limited.
 */
export function registerDistRoutes(app: App, parts: Parts): void {
  const draw = () => parts.random.integer(2 ** 32)
  const { downloads: limit } = parts.limits
  const downloads = createDownloads({ clock: parts.clock, limit, draw, onChange: parts.metrics.downloads })

  app.get('/dist/channels/:file', {
    schema: {
      tags,
      operationId: 'getChannelManifest',
      summary: 'Get a release channel’s signed manifest (compact JWS)',
      params: Type.Object({ file: Type.String({ pattern: `${CHANNEL_PATTERN.slice(0, -1)}\\.jws$` }) }),
      response: {
        200: { description: 'With its ETag.', content: { 'application/jose': { schema: Type.String() } } },
        304: Type.Null({ description: 'Not modified.' }),
        ...problems('not-found', 'release-broken'),
      },
    },
    handler: async (request, reply) => {
      const channel = await parts.releases?.channel(request.params.file.slice(0, -'.jws'.length))
      if (channel === undefined) throw notFound()
      if (channel.state === 'broken') throw new ApiError('release-broken', channel.detail)
      const etag = `"${createHash('sha256').update(channel.text).digest('hex')}"`
      reply.headers({ etag, 'cache-control': 'no-cache' })
      if (isNamed(request.headers['if-none-match'], etag)) return reply.code(304).send(null)
      return reply.type('application/jose').serializer(String).send(channel.text)
    },
  })

  for (const method of ['GET', 'HEAD'] as const) {
    app.route({
      method,
      url: '/dist/sha256/:sha256',
      exposeHeadRoute: false,
      schema: {
        tags,
        operationId: 'downloadReleaseFile',
        summary: 'Download a release file by its SHA-256; supports Range',
        params: BySum,
        response: {
          200: { description: 'The file, which is immutable.', content: binary },
          206: { description: 'The requested range.', content: binary },
          304: Type.Null({ description: 'Not modified.' }),
          ...problems('not-found', 'range-not-satisfiable', 'too-many-downloads'),
        },
      },
      handler: async (request, reply) => {
        await sendFile(parts, downloads, request, reply, request.params.sha256)
        return reply
      },
    })
  }
}

async function sendFile(
  parts: Parts,
  downloads: Downloads,
  request: FastifyRequest,
  reply: FastifyReply,
  sha256: string,
): Promise<void> {
  const etag = `"${sha256}"`
  const file = await parts.releases?.open(sha256)
  if (file === undefined) throw notFound()
  let isSent = false
  try {
    reply.headers({ etag, 'cache-control': 'public, max-age=31536000, immutable', 'accept-ranges': 'bytes' })
    if (isNamed(request.headers['if-none-match'], etag)) {
      reply.code(304).send()
      return
    }
    const { start, end } = choosePart(request, reply, etag, file.sizeBytes)
    reply.headers({ 'content-length': end - start + 1 }).type('application/octet-stream')
    if (request.method === 'HEAD' || end < start) {
      reply.send()
      return
    }
    isSent = true
    sendPart(parts, downloads, request, reply, file, { start, end })
  } finally {
    if (!isSent) await file.handle.close()
  }
}

/** Sends a byte range in a download slot, which is released when the file is closed. */
function sendPart(
  { clock, stopping }: Parts,
  downloads: Downloads,
  { ip: address }: FastifyRequest,
  reply: FastifyReply,
  { handle }: OpenedFile,
  { start, end }: { readonly start: number; readonly end: number },
): void {
  const stream = handle.createReadStream({ start, end, highWaterMark: CHUNK_BYTES })
  const breakOff = () => reply.raw.destroy()
  try {
    const giveBack = downloads.take({ address, bytesRead: () => stream.bytesRead, breakOff })
    const deadline = timeoutSignal(clock, DOWNLOAD_MS, stopping)
    deadline.signal.addEventListener('abort', breakOff)
    stream.once('close', () => {
      deadline.signal.removeEventListener('abort', breakOff)
      deadline.cancel()
      giveBack()
    })
  } catch (error) {
    stream.destroy()
    throw error
  }
  reply.raw.setTimeout(STALL_MS, breakOff)
  reply.send(stream)
}

/**
 * Returns the first and last byte to send, and sets the status for a range. A stale If-Range selects the whole file.
 */
function choosePart(request: FastifyRequest, reply: FastifyReply, etag: string, sizeBytes: number) {
  const condition = request.headers['if-range']
  const range = condition === undefined || condition === etag ? request.headers.range : undefined
  const byteRange = decodeRange(range, sizeBytes)
  if (byteRange.kind === 'beyond') {
    throw new ApiError('range-not-satisfiable', undefined, { headers: { 'content-range': `bytes */${sizeBytes}` } })
  }
  if (byteRange.kind === 'whole') return { start: 0, end: sizeBytes - 1 }
  reply.code(206).header('content-range', `bytes ${byteRange.start}-${byteRange.end}/${sizeBytes}`)
  return byteRange
}

function isNamed(header: string | undefined, etag: string): boolean {
  const tags = header?.split(',').map((tag) => tag.trim().replace(/^W\//, '')) ?? []
  return tags.includes('*') || tags.includes(etag)
}
