import { createHash } from 'node:crypto'
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { DEBIAN_ARCH } from './recipe.ts'
import { runTool } from './run-tool.ts'

/** An OpenPGP key without a passphrase, as files. */
export interface RepositoryKey {
  /** The armored public key. */
  readonly publicFile: string
  readonly secretFile: string
}

/** Runs gpg with a temporary home, whose path is short enough for the agent's socket, and stops that agent. */
const WITH_GPG = `export GNUPGHOME="$(mktemp -d)"
trap 'gpgconf --kill all; rm -rf "$GNUPGHOME"' EXIT`

/** Returns the key that `createSigningKey` has written to a folder. */
export function signingKeyIn(folder: string): RepositoryKey {
  return { publicFile: join(folder, 'public.asc'), secretFile: join(folder, 'secret.asc') }
}

/** Generates an RSA key, which apt and rpm both accept. Its fingerprint is written to `fingerprint` in the folder. */
export async function createSigningKey(folder: string): Promise<RepositoryKey> {
  mkdirSync(folder, { recursive: true })
  const key = signingKeyIn(folder)
  const script = `${WITH_GPG}
    gpg --batch --passphrase '' --quick-generate-key 'Test repository <packages@example.org>' rsa2048 sign never
    gpg --armor --export > "$1"
    gpg --armor --export-secret-keys > "$2"
    gpg --with-colons --fingerprint | awk -F: '$1 == "fpr" { printf "%s", $10 }' > "$3"`
  await runTool('sh', ['-ec', script, 'sh', key.publicFile, key.secretFile, join(folder, 'fingerprint')])
  return key
}

/**
 * Indexes the packages in `root/pool` as the component `main` of a suite.
 *
 * @param key - signs the suite; without it, the suite is unsigned
 * @param listed - an index of further packages, which cannot be downloaded
 */
export async function publishRepository(
  root: string,
  suite: string,
  key?: RepositoryKey,
  listed?: string,
): Promise<void> {
  const folder = join(root, 'dists', suite)
  const index = `main/binary-${DEBIAN_ARCH}/Packages`
  mkdirSync(dirname(join(folder, index)), { recursive: true })
  await runTool('sh', ['-ec', 'cd "$1"; dpkg-scanpackages --multiversion pool > "$2"', 'sh', root, join(folder, index)])
  if (listed !== undefined) await extendIndex(join(folder, index), listed)
  const checksums = [index, ...(listed === undefined ? [] : [`${index}.xz`])].map((name) => {
    const content = readFileSync(join(folder, name))
    return ` ${createHash('sha256').update(content).digest('hex')} ${content.length} ${name}`
  })
  const release = [
    `Suite: ${suite}`,
    `Codename: ${suite}`,
    `Date: ${new Date().toUTCString().replace('GMT', 'UTC')}`,
    `Architectures: ${DEBIAN_ARCH}`,
    'Components: main',
    'SHA256:',
    ...checksums,
  ]
  writeFileSync(join(folder, 'Release'), `${release.join('\n')}\n`)
  if (key === undefined) return
  const script = `${WITH_GPG}
    gpg --batch --import "$1"
    gpg --batch --yes --digest-algo SHA256 --clearsign --output "$2/InRelease" "$2/Release"`
  await runTool('sh', ['-ec', script, 'sh', key.secretFile, folder])
}

/** Adds the entries that an index lacks, and compresses it with xz, as Debian does. */
async function extendIndex(file: string, entries: string): Promise<void> {
  const known = new Set(readFileSync(file, 'utf8').match(/^Package: .*/gm))
  const others = entries.split('\n\n').filter((entry) => !known.has(entry.slice(0, entry.indexOf('\n'))))
  appendFileSync(file, others.join('\n\n'))
  await runTool('xz', ['--keep', '--force', '-2', file])
}
