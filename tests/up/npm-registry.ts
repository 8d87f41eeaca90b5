import { mkdirSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { HOST } from '@muster/packaging/architecture.ts'
import { cachedNodePackage, nodePin } from '@muster/packaging/node-binary.ts'

/** Puts the pinned Node.js into a web server's folder, where a gateway finds it if npm's registry is `SERVER/npm/`. */
export async function serveNode(served: string): Promise<void> {
  const { tarball } = await cachedNodePackage(HOST)
  const folder = join(served, 'npm', nodePin(HOST).name, '-')
  mkdirSync(folder, { recursive: true })
  symlinkSync(tarball, join(folder, basename(tarball)))
}
