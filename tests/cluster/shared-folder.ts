import { chownSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { LxdClouds } from '../clouds/lxd/lxd-clouds.ts'

/** The host uid of root in a container, if /etc/subuid has no entry for root. */
const DEFAULT_ID_BASE = 1_000_000

/**
 * Mounts one host folder at /home in every machine of both clouds. It takes the place of NFS, which unprivileged
 * containers cannot mount.
 */
export async function shareHomeFolder({ folder, clouds, lxc }: Omit<LxdClouds, 'remove'>): Promise<void> {
  const home = join(folder, 'home')
  mkdirSync(home)
  const base = Number(/^root:(\d+):/m.exec(readSubuids())?.[1] ?? DEFAULT_ID_BASE)
  chownSync(home, base, base)
  for (const { name } of clouds)
    await lxc([
      'profile',
      'device',
      'add',
      'default',
      'home',
      'disk',
      `source=${home}`,
      'path=/home',
      '--project',
      name,
    ])
}

function readSubuids(): string {
  try {
    return readFileSync('/etc/subuid', 'utf8')
  } catch {
    return ''
  }
}
