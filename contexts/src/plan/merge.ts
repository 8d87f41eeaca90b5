import { describeAddress } from '../resources/describe.ts'
import { isEqualResource } from '../resources/equal-resource.ts'
import {
  addressOf,
  type EditResource,
  type PackageResource,
  type Resource,
  type ServiceResource,
  type UserResource,
} from '../resources/resource.ts'
import type { TextEdit } from '../resources/text-edit.ts'
import type { Diagnostic } from '../userdata/diagnostics/diagnostic.ts'
import { problem } from '../userdata/diagnostics/problem.ts'
import { START } from '../userdata/text.ts'

/** One resource per address, in order of first appearance, and diagnostics for conflicts. */
export interface MergeResult {
  readonly resources: readonly Resource[]
  readonly diagnostics: readonly Diagnostic[]
}

/**
 * Merges the resources of all plugins. Equal resources are deduplicated, and edits to the same file and restart
 * triggers of the same service are combined, as are requests for the same package. Other differences at one address are reported as a conflict at the later
 * resource.
 */
export function mergeResources(resources: readonly Resource[]): MergeResult {
  const byAddress = new Map<string, Resource>()
  const diagnostics: Diagnostic[] = []
  for (const resource of resources) {
    const address = addressOf(resource)
    const known = byAddress.get(address)
    // A user that only joins groups gives up its position, because the account needs its primary group first.
    if (isMembership(known) && resource.kind === 'user') byAddress.delete(address)
    byAddress.set(address, known === undefined ? resource : mergePair(known, resource, diagnostics))
  }
  return { resources: [...byAddress.values()], diagnostics }
}

function mergePair(known: Resource, resource: Resource, diagnostics: Diagnostic[]): Resource {
  if (known.kind === 'edit' && resource.kind === 'edit') return mergeEdits(known, resource, diagnostics)
  if (known.kind === 'service' && resource.kind === 'service') return mergeServices(known, resource)
  if (known.kind === 'package' && resource.kind === 'package' && canBeMerged(known, resource)) {
    return mergePackages(known, resource)
  }
  if (isOnDemand(known) !== isOnDemand(resource)) return isOnDemand(known) ? resource : known
  // Both only need the group to exist.
  if (known.kind === 'group' && resource.kind === 'group') return { ...resource, ...known }
  if (isMembership(known) && resource.kind === 'user') {
    return { ...resource, groups: [...new Set([...known.groups, ...resource.groups])] }
  }
  if (!isEqualResource(known, resource)) diagnostics.push(conflict(known, resource, describeAddress(known)))
  return known
}

function isMembership(resource: Resource | undefined): resource is UserResource & { readonly whenMissing: 'skip' } {
  return resource?.kind === 'user' && resource.whenMissing === 'skip'
}

/** A plugin's repository is only a default. One that the context defines under the same name replaces it. */
function isOnDemand(resource: Resource): boolean {
  return resource.kind === 'repository' && resource.isOnDemand === true
}

function canBeMerged(known: PackageResource, resource: PackageResource): boolean {
  return known.version === undefined || resource.version === undefined || known.version === resource.version
}

/** The stricter request wins: a version over any version, and the package itself over a program that replaces it. */
function mergePackages(
  { providedBy, isMinimal, ...known }: PackageResource,
  resource: PackageResource,
): PackageResource {
  const version = known.version ?? resource.version
  return {
    ...known,
    ...(version === undefined ? {} : { version }),
    ...(providedBy === undefined || resource.providedBy === undefined ? {} : { providedBy }),
    ...(isMinimal === true && resource.isMinimal === true && { isMinimal }),
    ...mergeNeeds(known, resource),
  }
}

function mergeNeeds(known: Resource, resource: Resource): Pick<Resource, 'needs'> {
  const needs = [...new Set([...(known.needs ?? []), ...(resource.needs ?? [])])]
  return needs.length === 0 ? {} : { needs }
}

/** A missing service is reported if any of the merged resources needs it. */
function mergeServices(known: ServiceResource, resource: ServiceResource): ServiceResource {
  const whenMissing = known.whenMissing === 'skip' && resource.whenMissing === 'skip' ? 'skip' : 'warn'
  const reloadOn = new Set([...(known.reloadOn ?? []), ...(resource.reloadOn ?? [])])
  return {
    ...resource,
    ...known,
    restartOn: [...new Set([...known.restartOn, ...resource.restartOn])],
    ...(reloadOn.size === 0 ? {} : { reloadOn: [...reloadOn] }),
    whenMissing,
    ...mergeNeeds(known, resource),
  }
}

function mergeEdits(known: EditResource, resource: EditResource, diagnostics: Diagnostic[]): EditResource {
  const edits = [...known.edits]
  const values = new Map<string, string | undefined>()
  for (const edit of known.edits) if (edit.edit === 'set') values.set(edit.key, edit.value)
  for (const edit of resource.edits) {
    if (edit.edit !== 'set') {
      if (!edits.some((one) => isEqualEdit(one, edit))) edits.push(edit)
    } else if (!values.has(edit.key)) {
      edits.push(edit)
      values.set(edit.key, edit.value)
    } else if (edit.isList === true) {
      const entries = [values.get(edit.key), edit.value].flatMap((value) => value?.split(',') ?? [])
      const value = [...new Set(entries)].join(',')
      edits[edits.findIndex((one) => one.edit === 'set' && one.key === edit.key)] = { ...edit, value }
      values.set(edit.key, value)
    } else if (values.get(edit.key) !== edit.value) {
      diagnostics.push(conflict(known, resource, `"${edit.key}" in ${known.path}`))
    }
  }
  const whenMissing = WHEN_MISSING.find((one) => one === known.whenMissing || one === resource.whenMissing) ?? 'create'
  return { ...known, edits, whenMissing }
}

/** In order of precedence: if one resource creates the file, it exists for the other. */
const WHEN_MISSING = ['create', 'fail', 'warn', 'skip'] as const

function isEqualEdit(left: TextEdit, right: TextEdit): boolean {
  return JSON.stringify(left) === JSON.stringify(right)
}

function conflict(known: Resource, resource: Resource, what: string): Diagnostic {
  const first = known.origin.span?.start
  const location = first === undefined ? '' : ` (line ${first.line})`
  const isSamePlugin = known.origin.plugin === resource.origin.plugin
  const who = isSamePlugin
    ? `"${resource.origin.plugin}" has two conflicting settings for ${what}${location}`
    : `"${resource.origin.plugin}" and "${known.origin.plugin}"${location} have conflicting settings for ${what}`
  return problem(
    'conflict',
    resource.origin.span ?? START,
    `${who}; the first one is used`,
    'Remove one of the two settings.',
  )
}
