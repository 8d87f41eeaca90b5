import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { createSigningKey, publishRepository } from '../image/apt-repository.ts'
import { runTool } from '../image/run-tool.ts'
import { testImage } from '../image/test-image.ts'
import { TESTED_RELEASES } from '../run/variant.ts'
import { COMBINED, cloudConfigs, NEW_FOLDERS, PACKAGES, PASSWORD, SITE_REPOSITORY } from './cloud-config-cases.ts'
import { AGENT, describePath, pathsIn, runInLayer } from './layered-machine.ts'

/*
 * Each cloud-config is applied to two copies of a stock image that has booted once: by the image's own cloud-init as
 * the user-data of a new instance, and by Muster as a context. Every path that either of them touched must then agree
 * in type, mode, owner and content, apart from the exceptions that are listed here.
 */

vi.setConfig({ testTimeout: 600_000, hookTimeout: 1_800_000 })

const IGNORED = new RegExp(
  `^(?:${[
    // The programs' own state, logs, caches and backups.
    '/var/lib/(?:cloud|muster|apt|sudo)|/var/(?:log|cache)|/tmp|/var/lib/dpkg/status-old',
    '/etc/(?:passwd|shadow|group|gshadow|subuid|subgid)-',
    // Each program has its own files for these. `OBSERVE` compares their effect.
    '/etc/sudoers\\.d/90-.*|/etc/apt/(?:sources\\.list\\.d|trusted\\.gpg\\.d|keyrings)/.*',
    // cloud-init runs bootcmd itself at later boots.
    '/etc/muster|/etc/systemd/system/.*muster-bootcmd\\.service',
  ].join('|')})$`,
)

function normalize(path: string, text: string): string {
  // Salts are random, so `OBSERVE` tries the password instead. Hashes from a cloud-config are compared as they are.
  if (path === '/etc/shadow') return text.replace(/\$(?!6\$saltsalt)[^:]+/g, 'SALTED')
  // cloud-init marks its entries, and by default orders them after its own unit.
  if (path === '/etc/fstab') return text.replace(/,comment=cloudconfig|,x-systemd\.\w+=cloud-init[\w-]*\.service/g, '')
  // The order of a group's members has no meaning.
  if (path === '/etc/group' || path === '/etc/gshadow')
    return text.replace(/[^:\n]+$/gm, (members) => members.split(',').sort().join(','))
  if (!path.endsWith('/authorized_keys')) return text
  // cloud-init writes keys in random order, and also gives root the default user's keys in a form that bars the login.
  const lines = text.split('\n').filter((line) => !line.includes('Please login as the user'))
  return lines
    .map((line) => line.trim())
    .sort()
    .join('\n')
}

/** Records the state that is not in files, or that the two programs store differently. */
const OBSERVE = `{
  hostname
  findmnt --raw --noheadings --output TARGET,FSTYPE,VFS-OPTIONS
  for name in $(awk -F: '$3 >= 1000 { print $1 }' /etc/passwd); do sudo -l -U "$name" 2>/dev/null | uniq; done
  perl -F: -e '$F[1] =~ s/^!//; print "$F[0] has the password\\n" if crypt("${PASSWORD}", $F[1]) eq $F[1]' /etc/shadow
  apt-get indextargets --no-release-info --format '$(URI)' | grep Packages | sort
} > /observed`

const CLOUD_INIT = `
printf 'instance-id: %s\\nlocal-hostname: stock\\n' "$INSTANCE" > /var/lib/cloud/seed/nocloud/meta-data
cat > /var/lib/cloud/seed/nocloud/user-data
cloud-init init --local; cloud-init init; cloud-init modules --mode config; cloud-init modules --mode final`

/** The second apply must change nothing. */
const MUSTER = `cat > /run/context
${AGENT} apply /run/context
${AGENT} apply /run/context > /run/again 2>&1; cat /run/again; grep -q 'Nothing to change' /run/again`

/** Leaves out what differs between any two instances, and what needs a disk or a console. */
const TEST_CONFIGURATION = `
datasource_list: [NoCloud, None]
network: {config: disabled}
locale: false
growpart: {mode: "off"}
resize_rootfs: false
ssh_deletekeys: false
ssh_genkeytypes: [ed25519]
ssh: {emit_keys_to_console: false}
no_ssh_fingerprints: true
`

const FIRST_BOOT = `
hostname stock
mkdir -p /var/lib/cloud/seed/nocloud
echo '${TEST_CONFIGURATION}' > /etc/cloud/cloud.cfg.d/99_test.cfg
sed -i 's|^URIs: .*|URIs: file:/srv/mirror|' /etc/apt/sources.list.d/debian.sources
apt-get update; apt-get install --yes --no-install-recommends sudo gpg gpg-agent
INSTANCE=first; ${CLOUD_INIT}`

describe.each(TESTED_RELEASES)('cloud-init and Muster agree on Debian %s', { tags: ['images'] }, (release) => {
  let folder: string
  let layers: readonly string[]
  let binds: Readonly<Record<string, string>>
  let siteKey: string

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'muster-cloud-config-'))
    const image = await testImage('stock', { release, mirrored: ['sudo', 'gpg', 'gpg-agent', ...PACKAGES] })
    siteKey = await publishSiteTool(folder, release)
    binds = { '/srv/mirror': image.mirror ?? '', [SITE_REPOSITORY]: join(folder, 'site') }
    const booted = await runInLayer(image.layers, join(folder, 'booted'), { script: FIRST_BOOT, stdin: '', binds })
    expect(booted.code, booted.stdout + booted.stderr).toBe(0)
    layers = [join(folder, 'booted/upper'), ...image.layers]
  })
  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  /** @returns the layer with the changes */
  async function applyWith(command: string, text: string): Promise<string> {
    const own = mkdtempSync(join(folder, 'run-'))
    const script = `hostname stock\n${command}\n${OBSERVE}`
    const { code, stdout, stderr } = await runInLayer(layers, own, { script, stdin: text, binds })
    expect(code, stdout + stderr).toBe(0)
    return join(own, 'upper')
  }

  const names = Object.keys(cloudConfigs('')).filter((name) => name !== NEW_FOLDERS || release !== 'bookworm')
  const runs = [...COMBINED, ...names.filter((name) => !COMBINED.flat().includes(name)).map((name) => [name])]

  test.each(runs.map((cases) => [cases.join('; '), cases] as const))('%s', async (_, cases) => {
    const text = `#cloud-config${cases.map((name) => cloudConfigs(siteKey)[name]).join('')}`
    const theirs = await applyWith(`INSTANCE=second; ${CLOUD_INIT}`, text)
    const ours = await applyWith(MUSTER, text)
    const paths = [...new Set([...pathsIn(theirs, IGNORED), ...pathsIn(ours, IGNORED)])]
    const view = (top: readonly string[]) =>
      Object.fromEntries(paths.map((path) => [path, describePath(top, path, (one) => normalize(path, one))]))
    expect(view([ours, ...layers])).toEqual(view([theirs, ...layers]))
    // Otherwise two programs that both ignored the cloud-config would agree.
    const untouched = view(layers)
    const changed = Object.entries(view([ours, ...layers])).filter(([path, entry]) => entry !== untouched[path])
    expect(changed.filter(([path]) => path !== '/observed')).not.toEqual([])
  })
})

/** Publishes a package with a configuration file in `folder/site`. @returns the repository's armored key */
async function publishSiteTool(folder: string, release: string): Promise<string> {
  const source = join(folder, 'site-tool')
  for (const path of ['site-tool/DEBIAN', 'site-tool/etc', 'site/pool'])
    mkdirSync(join(folder, path), { recursive: true })
  const fields = ['Package: site-tool', 'Version: 1.0', 'Architecture: all', 'Maintainer: Site <site@example.org>']
  writeFileSync(join(source, 'DEBIAN/control'), `${fields.join('\n')}\nDescription: A tool\n`)
  writeFileSync(join(source, 'DEBIAN/conffiles'), '/etc/site-tool.conf\n')
  writeFileSync(join(source, 'etc/site-tool.conf'), 'packaged\n')
  await runTool('dpkg-deb', ['--build', source, join(folder, 'site/pool')])
  const key = await createSigningKey(join(folder, 'key'))
  await publishRepository(join(folder, 'site'), release, key)
  return readFileSync(key.publicFile, 'utf8')
}
