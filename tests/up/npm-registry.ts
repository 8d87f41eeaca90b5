import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { HOST } from '@muster/packaging/architecture.ts'
import { cachedNodePackage, nodePin } from '@muster/packaging/node-binary.ts'
import { MIRROR_ADDRESS } from '../image/recipe.ts'

/** Puts the pinned Node.js into a mirror's folder, where npm and gateways find it if the registry is `MIRROR/npm/`. */
export async function serveNode(served: string): Promise<void> {
  const { tarball } = await cachedNodePackage(HOST)
  const { name, version, integrity } = nodePin(HOST)
  const path = serveTarball(served, name, tarball)
  const dist = { integrity, tarball: `http://${MIRROR_ADDRESS}/${path}` }
  const document = { name, 'dist-tags': { latest: version }, versions: { [version]: { name, version, dist } } }
  writeFileSync(join(served, 'npm', name, 'index.json'), JSON.stringify(document))
}

/** Puts a package's tarball where gateways download it. @returns its path on the mirror */
export function serveTarball(served: string, name: string, tarball: string): string {
  const path = `npm/${name}/-/${basename(tarball)}`
  mkdirSync(join(served, 'npm', name, '-'), { recursive: true })
  if (!existsSync(join(served, path))) symlinkSync(tarball, join(served, path))
  return path
}
