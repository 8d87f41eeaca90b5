import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import { CHANNEL_PATTERN, DEFAULT_CHANNEL } from '@muster/protocol/wire/releases/release-manifest.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { ApiError, notFound } from '../../http/errors/api-error.ts'
import { problems } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import { createSeed, openAppliance } from '../../releases/appliance.ts'
import { decodeRange } from '../../releases/byte-range.ts'
import { type Content, readContent, wholeFile } from '../../releases/content.ts'
import { createDownloads, type Downloads } from '../../releases/downloads.ts'

/** A download that makes no progress for this long is aborted. */
const STALL_MS = 60_000
/** Maximum duration of a download. The client can resume with Range. */
const DOWNLOAD_MS = 30 * 60_000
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
        const { sha256 } = request.params
        const file = await parts.releases?.open(sha256)
        if (file === undefined) throw notFound()
        reply.header('cache-control', 'public, max-age=31536000, immutable')
        await sendContent(parts, downloads, request, reply, wholeFile(file, sha256))
        return reply
      },
    })
    registerAppliance(app, parts, downloads, method)
  }
}

function registerAppliance(app: App, parts: Parts, downloads: Downloads, method: 'GET' | 'HEAD'): void {
  app.route({
    method,
    url: '/dist/appliance/:file',
    exposeHeadRoute: false,
    schema: {
      tags,
      operationId: 'downloadAppliance',
      summary: 'Download the VM image, or the seed ISO with this coordinator’s address; supports Range',
      params: Type.Object({ file: Type.Enum(['muster.ova', 'muster.qcow2', 'seed.iso']) }),
      response: {
        200: { description: 'The file. The OVA contains the seed ISO.', content: binary },
        206: { description: 'The requested range.', content: binary },
        304: Type.Null({ description: 'Not modified.' }),
        ...problems('not-found', 'release-broken', 'range-not-satisfiable', 'too-many-downloads'),
      },
    },
    handler: async (request, reply) => {
      const { file } = request.params
      const channel = await parts.releases?.channel(DEFAULT_CHANNEL)
      const keys = channel?.state === 'usable' ? channel.keys : []
      const seed = await createSeed(parts.applianceFolder, parts.publicUrl(), keys)
      reply.header('cache-control', 'no-cache')
      if (file === 'seed.iso') return (reply as FastifyReply).type('application/octet-stream').send(Buffer.from(seed))
      const content = await openAppliance(parts.applianceFolder, file === 'muster.ova' ? 'ova' : 'qcow2', seed)
      if (content === undefined) throw notFound()
      await sendContent(parts, downloads, request, reply, content)
      return reply
    },
  })
}

async function sendContent(
  parts: Parts,
  downloads: Downloads,
  request: FastifyRequest,
  reply: FastifyReply,
  content: Content,
): Promise<void> {
  const etag = `"${content.etag}"`
  const sizeBytes = content.parts.reduce((sum, { length }) => sum + length, 0)
  let isSent = false
  try {
    reply.headers({ etag, 'accept-ranges': 'bytes' })
    if (isNamed(request.headers['if-none-match'], etag)) {
      reply.code(304).send()
      return
    }
    const { start, end } = choosePart(request, reply, etag, sizeBytes)
    reply.headers({ 'content-length': end - start + 1 }).type('application/octet-stream')
    if (request.method === 'HEAD' || end < start) {
      reply.send()
      return
    }
    isSent = true
    sendPart(parts, downloads, request, reply, content, { start, end })
  } finally {
    if (!isSent) await content.handle.close()
  }
}

/** Sends a byte range in a download slot, which is released when the file is closed. */
function sendPart(
  { clock, stopping }: Parts,
  downloads: Downloads,
  { ip: address }: FastifyRequest,
  reply: FastifyReply,
  content: Content,
  { start, end }: { readonly start: number; readonly end: number },
): void {
  let bytesRead = 0
  async function* read() {
    for await (const chunk of readContent(content, start, end)) {
      bytesRead += chunk.length
      yield chunk
    }
  }
  const stream = Readable.from(read(), { objectMode: false })
  stream.once('close', () => content.handle.close().catch(() => undefined))
  const breakOff = () => reply.raw.destroy()
  try {
    const giveBack = downloads.take({ address, bytesRead: () => bytesRead, breakOff })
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
