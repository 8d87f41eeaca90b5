import { mkdtempDisposableSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { BuiltProgram } from './build-program.ts'
import { runTool } from './run-tool.ts'
import { renderImageSbom } from './sbom.ts'

/** What the appliance is built from. */
export interface ApplianceInput {
  /** The x64 agent. */
  readonly agent: Pick<BuiltProgram, 'file' | 'sbom' | 'version'>
  /** The public key with which the agent verifies its updates. */
  readonly releaseKey: string
  readonly out: string
  /** The result of an earlier `make-tree.sh`, which is copied. @default Debian's current packages are installed */
  readonly debianTree?: string
  readonly report: (line: string) => void
}

/** The folder with the scripts and files of the appliance. */
export const APPLIANCE_RECIPE = join(import.meta.dirname, '../../image-hooks/appliance')

/** The Debian package of each program that the build needs. */
export const APPLIANCE_TOOLS = {
  '/usr/bin/mmdebstrap': 'mmdebstrap',
  '/usr/bin/genimage': 'genimage',
  '/usr/bin/mcopy': 'mtools',
  '/sbin/mkdosfs': 'dosfstools',
  '/usr/bin/qemu-img': 'qemu-utils',
}

/** Clouds enlarge a disk to its flavor, but refuse one that is larger. Nothing enlarges an OVA's disk. */
const DISK_BYTES = { qcow2: 10 * 2 ** 30, ova: 40 * 2 ** 30 }

/**
 * Writes `muster-appliance-VERSION-x64` as `.qcow2` and `.ova`, with a bill of materials. Requires root on x64.
 *
 * @throws {BuildError} if a tool is missing or fails
 */
export function buildAppliance({ agent, releaseKey, out, debianTree, report }: ApplianceInput): void {
  using work = mkdtempDisposableSync(join(tmpdir(), 'muster-appliance-'))
  const [tree, keys, disk] = [join(work.path, 'tree'), join(work.path, 'keys'), join(work.path, 'disk.raw')]
  const stem = join(out, `muster-appliance-${agent.version}-x64`)

  report('installing Debian for the appliance (a few minutes)')
  if (debianTree === undefined) runTool(join(APPLIANCE_RECIPE, 'make-tree.sh'), [tree])
  else runTool('cp', ['-a', debianTree, tree])
  writeFileSync(keys, `${releaseKey}\n`)
  runTool(agent.file, ['install', '--root', tree, '--coordinator-prompt', '--release-key', keys, '--reset'])
  writeFileSync(join(tree, 'etc/muster/image'), `Muster appliance ${agent.version}\n`)

  report("writing the appliance's disk")
  runTool(join(APPLIANCE_RECIPE, 'make-disk.sh'), [tree, work.path])
  runTool(agent.file, ['verify', '--root', tree, '--image'])
  const packages = runTool('dpkg-query', [`--admindir=${tree}/var/lib/dpkg`, '--show'])
  writeFileSync(`${stem}.cdx.json`, renderImageSbom(readFileSync(agent.sbom, 'utf8'), packages))

  report('compressing the appliance')
  truncateSync(disk, DISK_BYTES.qcow2)
  runTool('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', '-c', '-W', disk, `${stem}.qcow2`])
  truncateSync(disk, DISK_BYTES.ova)
  const vmdk = join(work.path, 'disk.vmdk')
  runTool('qemu-img', ['convert', '-f', 'raw', '-O', 'vmdk', '-o', 'subformat=streamOptimized', disk, vmdk])
  packOva(work.path, `${stem}.ova`)
}

/**
 * Packs a folder's `disk.vmdk` with its descriptor. The coordinator appends a file to the archive, and relies on the
 * descriptor being first, and on a trailer of exactly two blocks.
 */
export function packOva(folder: string, ova: string): void {
  const descriptor = readFileSync(join(APPLIANCE_RECIPE, 'muster.ovf'), 'utf8')
    .replace('@FILE_BYTES@', String(statSync(join(folder, 'disk.vmdk')).size))
    .replace('@DISK_BYTES@', String(DISK_BYTES.ova))
  writeFileSync(join(folder, 'muster.ovf'), descriptor)
  runTool('tar', ['--format=ustar', '--blocking-factor=1', '-cf', ova, '-C', folder, 'muster.ovf', 'disk.vmdk'])
}
