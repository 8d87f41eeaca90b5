import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises'
import type { RepositoryResource, SigningKey } from '@muster/contexts/resources/resource.ts'
import { toApplyError } from '../apply-error.ts'
import { readOptionalText } from '../filesystem/read-text.ts'
import { fileHandler } from '../handlers/file.ts'
import { type Finding, type HandlerWarning, type Performed, UP_TO_DATE } from '../handlers/handler.ts'
import { resolveOn, type TargetMachine } from '../machine.ts'
import { updateLists } from './apt.ts'
import { fetchMetadata } from './dnf.ts'
import { noteOf, retryTransient } from './failures.ts'
import { armor } from './openpgp.ts'
import type { PackageDriver, PackageFailure } from './package-manager.ts'
import {
  findAptEntries,
  findDnfDefinition,
  findProblem,
  isManaged,
  pathsOf,
  renderDefinition,
  type Source,
  withEnabled,
} from './repository-files.ts'
import { keyUrlOf, MAX_KEY_BYTES, type ManagedKey, obtainKeys, selectKeys } from './signing-key.ts'
import { waitForLocks } from './wait.ts'

/** A repository to write. */
interface Definition {
  readonly desired: RepositoryResource
  readonly source: Source
  readonly driver: PackageDriver
  /** Undefined if the repository needs no key file of its own. */
  readonly key: ManagedKey | undefined
  /** The key file that the definition names. */
  readonly keyPath: string | undefined
  /** Whether the package manager must accept the repository before it is written. */
  readonly isVerified: boolean
}

/**
 * Compares a repository with the machine, without the network. Its files are written only after the package manager has
 * accepted a copy of them, so a repository that fails leaves nothing behind that could break later updates.
 * @param isVerified - false skips that test, and so never runs the package manager
 */
export async function inspectRepository(
  desired: RepositoryResource,
  machine: TargetMachine,
  { driver, isVerified }: Pick<Definition, 'driver' | 'isVerified'>,
): Promise<Finding> {
  const { name, source } = desired
  if (source.type === 'predefined') return inspectPredefined(desired, machine)
  if (source.type !== driver.name)
    return refuse(`it is for ${source.type}, but this machine uses ${driver.name}`, 'Use a matching image.')
  const problem = findProblem(name, source)
  if (problem !== undefined) return refuse(problem, 'Correct the repository in the context.')
  const paths = pathsOf(name, source)
  const present = await readOptionalText(machine.tree, paths.definition)
  const key = source.key.form === 'installed' || source.key.form === 'unsigned' ? undefined : source.key
  const keyPath = source.key.form === 'installed' ? source.key.path : key && paths.key
  const definition = { desired, source, driver, key, keyPath, isVerified }
  // A plugin's repository yields to the site's own definition, whereas one in the context replaces its file.
  const isOther = ({ path }: { readonly path: string }) =>
    path !== paths.definition || (desired.isOnDemand === true && !isManaged(present ?? ''))
  if (source.type === 'dnf') {
    const other = await findDnfDefinition(machine.tree, name)
    if (other === undefined || !isOther(other)) return inspectFiles(definition, machine, present)
    const isSame = source.url !== undefined && other.text.includes(source.url)
    if (isSame || desired.isOnDemand === true) return inspectPredefined(desired, machine)
    return refuse(`${other.path} already defines a repository with this name`, 'Use a different name.')
  }
  const others = (await findAptEntries(machine.tree, source)).filter(isOther)
  const [first] = others
  if (first === undefined) return inspectFiles(definition, machine, present)
  const isCovered = source.components.every((one) => others.some(({ components }) => components.includes(one)))
  if (isCovered) return { ...UP_TO_DATE, notes: [`already defined in ${first.path}`] }
  if (first.signedBy?.includes('BEGIN') === true)
    return refuse(`${first.path} defines it with other components`, 'Add the components to that file.')
  return inspectFiles({ ...definition, key: undefined, keyPath: first.signedBy }, machine, present)
}

async function inspectFiles(
  definition: Definition,
  machine: TargetMachine,
  present: string | undefined,
): Promise<Finding> {
  const { desired, source, key, keyPath } = definition
  const warnings = warningsAbout(source.key)
  const isFetched = key !== undefined && key.form !== 'inline'
  const isSame = present === renderDefinition(desired.name, source, keyPath) && (await hasKey(definition, machine))
  const { isLive, isForced } = machine.setting
  if (isSame && !(isFetched && isForced && isLive)) return { ...UP_TO_DATE, warnings }
  if (isFetched && !isLive) {
    const reason = 'signing keys are only downloaded on a running machine'
    return { ...UP_TO_DATE, notDone: [{ reason, needsRoot: false, isSkipped: true }] }
  }
  return { action: present === undefined ? 'create' : 'update', warnings, perform: (target) => add(definition, target) }
}

async function hasKey({ key, keyPath }: Definition, machine: TargetMachine): Promise<boolean> {
  if (key === undefined || keyPath === undefined) return true
  const path = await resolveOn(machine, keyPath)
  const entry = await machine.tree.entry(path)
  if (entry?.type !== 'file' || entry.size > 2 * MAX_KEY_BYTES) return false
  return selectKeys(key, await machine.tree.content(path, entry.size)).length > 0
}

function warningsAbout(key: SigningKey): readonly HandlerWarning[] {
  const warn = (message: string) => [{ code: 'unverified-repository', message } as const]
  const risk = 'anyone who can alter its traffic can run code on this machine as root'
  if (key.form === 'unsigned') return warn(`its signatures are not checked, so ${risk}`)
  if (key.form === 'url' && key.fingerprints.length === 0 && keyUrlOf(key)?.protocol === 'http:')
    return warn(`its key is downloaded over plain HTTP without a fingerprint, so ${risk}`)
  if (key.form === 'keyserver' && key.keyId.replace(/^0x|\s/g, '').length < 16)
    return warn('short key IDs can be forged; use the full fingerprint')
  return []
}

async function add(definition: Definition, machine: TargetMachine): Promise<Performed | undefined> {
  const { desired, source, driver, key, keyPath } = definition
  const failed = (failure: PackageFailure) => ({ notDone: [noteOf(machine, desired, failure)], isUnchanged: true })
  const isKeyObtained = key !== undefined && (key.form === 'inline' || !machine.isPreview)
  const keys = isKeyObtained ? await obtainKeys(machine, driver, key) : undefined
  if (keys !== undefined && 'kind' in keys) return failed(keys)
  const keyFile =
    keys && (source.type === 'dnf' ? Buffer.from(armor(keys)) : Buffer.concat(keys.map(({ packets }) => packets)))
  const failure = definition.isVerified && !machine.isPreview ? await verify(definition, machine, keyFile) : undefined
  if (failure !== undefined) return failed(failure)
  const paths = pathsOf(desired.name, source)
  if (keyFile !== undefined) await write(machine, desired, { path: paths.key, content: keyFile, mode: 0o644 })
  const text = renderDefinition(desired.name, source, keyPath)
  const isPrivate = /:\/\/[^/\s]*@|password=/.test(text) || desired.secrets?.some((one) => text.includes(one.reveal()))
  await write(machine, desired, { path: paths.definition, content: Buffer.from(text), mode: isPrivate ? 0o600 : 0o644 })
  return undefined
}

/** Lets the package manager fetch the repository's index, using a temporary definition. */
async function verify(
  { desired: { name }, source, keyPath }: Definition,
  machine: TargetMachine,
  keyFile: Uint8Array | undefined,
): Promise<PackageFailure | undefined> {
  // Not in the state directory, because apt verifies signatures as an unprivileged user.
  const directory = await mkdtemp('/run/muster-repository-')
  try {
    const [file, temporaryKey] = [
      `${directory}/${name}.${source.type === 'apt' ? 'list' : 'repo'}`,
      `${directory}/key.gpg`,
    ]
    await chmod(directory, 0o755)
    if (keyFile !== undefined) await writeFile(temporaryKey, keyFile).then(() => chmod(temporaryKey, 0o644))
    await writeFile(file, renderDefinition(name, source, keyFile === undefined ? keyPath : temporaryKey), {
      mode: 0o600,
    })
    const onlyThis = [`Dir::Etc::SourceList=${file}`, 'Dir::Etc::SourceParts=/dev/null', 'APT::Get::List-Cleanup=false']
    const noCache = ['Dir::Cache::pkgcache=', 'Dir::Cache::srcpkgcache=']
    const fetchIndex = () =>
      source.type === 'apt' ? updateLists(machine, [...onlyThis, ...noCache]) : fetchMetadata(machine, name, directory)
    machine.report(`fetching the index of ${name}`)
    return await retryTransient(machine, async () => (await waitForLocks(machine)) ?? fetchIndex())
  } catch (error) {
    throw toApplyError(error, directory, 'written')
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

async function inspectPredefined(desired: RepositoryResource, machine: TargetMachine): Promise<Finding> {
  const file = await findDnfDefinition(machine.tree, desired.name)
  if (file === undefined) {
    const reason = 'this image does not define it'
    // Derived distributions name it differently. dnf reports any dependency that is then missing.
    if (desired.isOnDemand === true) return { ...UP_TO_DATE, notes: [reason] }
    return refuse(reason, "Check the repository's name, or add its address and key.")
  }
  const text = withEnabled(file.text, desired.name)
  if (text === file.text) return { ...UP_TO_DATE, notes: [`already defined in ${file.path}`] }
  const path = await resolveOn(machine, file.path)
  const entry = await machine.tree.entry(path)
  const mode = entry?.type === 'file' ? entry.mode : 0o644
  return { action: 'update', perform: (target) => write(target, desired, { path, content: Buffer.from(text), mode }) }
}

async function write(
  machine: TargetMachine,
  { origin }: RepositoryResource,
  file: { readonly path: string; readonly content: Uint8Array; readonly mode: number },
): Promise<undefined> {
  const finding = await fileHandler.inspect({ kind: 'file', ...file, owner: {}, origin }, machine)
  await finding.perform?.(machine)
}

function refuse(reason: string, hint: string): Finding {
  return { ...UP_TO_DATE, notDone: [{ reason, needsRoot: false, hint }], notes: [`not done: ${reason}`] }
}
