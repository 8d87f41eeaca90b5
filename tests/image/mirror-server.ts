import { createReadStream, existsSync, readFileSync, statSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'

/**
 * `mirror-server.ts ADDRESS FOLDER`: serves a folder on port 80, and prints one line when ready and one per request.
 * If `FILE.fault` contains `stall`, FILE stops halfway; if it contains `corrupt`, the last byte of FILE is wrong.
 */
const [address = '', folder = ''] = process.argv.slice(2)

createServer((request, response) => {
  const path = decodeURIComponent(new URL(request.url ?? '/', 'http://mirror').pathname)
  const named = join(folder, join('/', path), path.endsWith('/') ? 'index.html' : '')
  // In npm's registry, a package's name is both a document and the folder of its tarballs.
  const file = existsSync(`${named}/index.json`) ? `${named}/index.json` : named
  if (file.endsWith('.html')) response.setHeader('content-type', 'text/html')
  if (path.startsWith('/cvmfs/')) response.setHeader('cache-control', 'max-age=3600')
  const stats = statSync(file, { throwIfNoEntry: false })
  const start = Number(/^bytes=(\d+)-$/.exec(request.headers.range ?? '')?.[1] ?? 0)
  process.stdout.write(`${request.socket.remoteAddress} ${path}${start > 0 ? ` from ${start}` : ''}\n`)
  if (stats?.isFile() !== true) return void response.writeHead(404, { 'content-length': 0 }).end()
  const { size } = stats
  if (start > 0 && start >= size) return void response.writeHead(416, { 'content-range': `bytes */${size}` }).end()
  if (start > 0) response.setHeader('content-range', `bytes ${start}-${size - 1}/${size}`)
  response.writeHead(start > 0 ? 206 : 200, { 'content-length': size - start }).flushHeaders()
  const fault = existsSync(`${file}.fault`) ? readFileSync(`${file}.fault`, 'utf8').trim() : 'none'
  if (fault === 'stall') {
    const end = Math.floor(size / 2)
    if (start <= end) createReadStream(file, { start, end }).pipe(response, { end: false })
  } else if (fault === 'corrupt') {
    createReadStream(file, { start, end: size - 2 })
      .on('end', () => response.end('?'))
      .pipe(response, { end: false })
  } else createReadStream(file, { start }).pipe(response)
}).listen(80, address, () => process.stdout.write('ready\n'))
