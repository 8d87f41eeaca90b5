import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

/** Contents by relative path. */
export type Files = Readonly<Record<string, string | Buffer>>

/** Writes executable files below a folder. */
export function writeFiles(folder: string, files: Files): void {
  mkdirSync(folder, { recursive: true })
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), content, { mode: 0o755 })
  }
}

function pack(files: Files, command: string): Buffer {
  const folder = mkdtempSync(join(tmpdir(), 'muster-package-'))
  try {
    writeFiles(folder, files)
    return execFileSync('sh', ['-c', command], { cwd: folder, maxBuffer: 2 ** 28 })
  } finally {
    rmSync(folder, { recursive: true })
  }
}

const hash = (content: string | Buffer, kind = 'sha256') => createHash(kind).update(content).digest('hex')

/** A site's mirror of conda channels, of a Python index and of a registry. It also answers as a proxy. */
export type Mirror = Awaited<ReturnType<typeof startMirror>>

/** Starts a mirror. Its conda-forge lists either the real packages, or only those that a test adds. */
export async function startMirror(listing: 'real' | 'own') {
  const setting = execFileSync('micromamba', ['config', 'list', 'channel_alias', '--all'], { encoding: 'utf8' })
  const upstream = setting.replace('channel_alias:', '').trim()
  const files = new Map<string, string | Buffer>()
  const packages: Record<string, unknown> = {}
  const requests: string[] = []
  const find = async (path: string) => {
    if (files.has(path) || !path.startsWith('/conda/conda-forge/')) return files.get(path)
    if (listing === 'own' && path.includes('repodata')) {
      const subdir = path.split('/')[3]
      return path.endsWith('/repodata.json')
        ? JSON.stringify({ info: { subdir }, packages: subdir === 'noarch' ? packages : {} })
        : undefined
    }
    const response = await fetch(upstream + path.slice('/conda'.length))
    if (response.ok) files.set(path, Buffer.from(await response.arrayBuffer()))
    return files.get(path)
  }
  const server = createServer((request, response) => {
    const path = new URL(request.url ?? '', 'http://mirror').pathname
    requests.push(path)
    if (path.startsWith('/private/') && request.headers.authorization !== `Basic ${btoa('ada:sesame')}`) {
      response.writeHead(401, { 'www-authenticate': 'Basic' }).end()
      return
    }
    const type = path.includes('/manifests/') ? 'application/vnd.oci.image.manifest.v1+json' : 'text/html'
    const caching = listing === 'real' && path.startsWith('/conda/') ? 'max-age=3600' : 'max-age=0'
    find(path.replace(/^\/private/, '')).then(
      (body) =>
        response
          .writeHead(body === undefined ? 404 : 200, {
            'content-type': type,
            'content-length': Buffer.byteLength(body ?? ''),
            'cache-control': caching,
          })
          .end(body),
      () => response.writeHead(502).end(),
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')

  const addDistribution = (name: string, file: string, content: Buffer) => {
    files.set(`/files/${file}`, content)
    files.set(
      `/simple/${name}/`,
      `${files.get(`/simple/${name}/`) ?? ''}<a href="/files/${file}#sha256=${hash(content)}">${file}</a>`,
    )
  }
  const addBlob = (name: string, type: string, content: Buffer) => {
    files.set(`/v2/${name}/blobs/sha256:${hash(content)}`, content)
    return { mediaType: `application/vnd.oci.image.${type}`, digest: `sha256:${hash(content)}`, size: content.length }
  }
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    files,
    requests,
    addDistribution,
    /** Adds a conda package with a command of the same name, which prints its version. */
    addConda(name: string, version: string, more: Files = {}, depends: readonly string[] = []) {
      const index = { name, version, build: '0', build_number: 0, depends, noarch: 'generic', subdir: 'noarch' }
      const content = { [`bin/${name}`]: `#!/bin/sh\necho ${name} ${version}\n`, ...more }
      const archive = pack(
        { ...content, 'info/index.json': JSON.stringify(index), 'info/files': Object.keys(content).join('\n') },
        'tar -cj *',
      )
      const file = `${name}-${version}-0.tar.bz2`
      files.set(`/conda/conda-forge/noarch/${file}`, archive)
      packages[file] = { ...index, sha256: hash(archive), md5: hash(archive, 'md5'), size: archive.length }
    },
    /** Adds a wheel with a module of the same name, which prints its version. */
    addWheel(name: string, version: string, tag = 'py3-none-any') {
      const info = `${name}-${version}.dist-info`
      const content = {
        [`${name}.py`]: `print('${name} ${version}')`,
        [`${info}/METADATA`]: `Metadata-Version: 2.1\nName: ${name}\nVersion: ${version}\n`,
        [`${info}/WHEEL`]: `Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: ${tag}\n`,
        [`${info}/RECORD`]: `${name}.py,,\n${info}/METADATA,,\n${info}/WHEEL,,\n${info}/RECORD,,\n`,
      }
      const wheel = pack(content, 'python3 -m zipfile -c .zip * && cat .zip')
      addDistribution(name, `${name}-${version}-${tag}.whl`, wheel)
      return wheel
    },
    /** Adds an image with this machine's shell. */
    addImage(name: string, architecture: string) {
      const programs = '/bin/sh /bin/true /bin/cat /usr/bin/env'
      // Byte 18 of a program names its processor.
      const foreign =
        architecture === 's390x'
          ? `for name in bin/*; do printf '\\26' | dd of=$name bs=1 seek=18 conv=notrunc status=none; done &&`
          : ''
      const layer = pack(
        { 'etc/image': name, 'etc/passwd': '', 'etc/group': '' },
        `cp -L --parents ${programs} $(ldd /bin/sh | grep -o '/[^ ]*') . && ${foreign} tar -c *`,
      )
      const rootfs = { type: 'layers', diff_ids: [`sha256:${hash(layer)}`] }
      const settings = JSON.stringify({ architecture, os: 'linux', config: { Env: ['COLOR=red'] }, rootfs })
      const config = addBlob(name, 'config.v1+json', Buffer.from(settings))
      files.set('/v2/', '{}')
      files.set(
        `/v2/${name}/manifests/latest`,
        JSON.stringify({ schemaVersion: 2, config, layers: [addBlob(name, 'layer.v1.tar', layer)] }),
      )
    },
    close() {
      server.close().closeAllConnections()
    },
  }
}
