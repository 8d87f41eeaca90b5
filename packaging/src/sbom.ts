import { Enums, Models, Serialize, Spec } from '@cyclonedx/cyclonedx-library'

/** A package bundled into a program. */
export interface BundledPackage {
  readonly name: string
  readonly version: string
  /** SPDX expression of its license; undefined when the lockfile has none. */
  readonly license: string | undefined
}

/** The parts of npm's lockfile that are used here. */
export interface PackageLock {
  readonly packages: Readonly<Record<string, { readonly version?: string; readonly license?: string }>>
}

/** The program that an SBOM describes. */
export interface SbomSubject {
  readonly name: string
  readonly version: string
  /** Version of the embedded Node. */
  readonly node: string
  /** Source timestamp in Unix seconds, which keeps the SBOM reproducible. */
  readonly epoch: number
}

/**
 * Maps files to their packages using the lockfile. The result is sorted and deduplicated by name and version, since
 * duplicates would get random SBOM references.
 */
export function packagesOf(files: readonly string[], lock: PackageLock): readonly BundledPackage[] {
  const folders = new Set(files.flatMap((file) => /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? []))
  const packages = [...folders].sort().flatMap((folder) => {
    const entry = lock.packages[folder]
    if (entry?.version === undefined) return []
    const name = folder.slice(folder.lastIndexOf('node_modules/') + 'node_modules/'.length)
    return [{ name, version: entry.version, license: entry.license }]
  })
  return [...new Map(packages.map((one) => [`${one.name}@${one.version}`, one])).values()]
}

/** Renders a CycloneDX SBOM as JSON, listing the program, its embedded Node and all bundled packages. */
export function renderSbom(subject: SbomSubject, packages: readonly BundledPackage[]): string {
  const { Application, Library, Platform } = Enums.ComponentType
  const program = new Models.Component(Application, subject.name, { version: subject.version, bomRef: subject.name })
  const bom = new Models.Bom({
    metadata: new Models.Metadata({ timestamp: new Date(subject.epoch * 1000), component: program }),
  })
  const node = componentOf(Platform, { name: 'node', version: subject.node, license: 'MIT' })
  const parts = [node, ...packages.map((part) => componentOf(Library, part))]
  for (const part of parts) {
    bom.components.add(part)
    program.dependencies.add(part.bomRef)
  }
  const serializer = new Serialize.JsonSerializer(new Serialize.JSON.Normalize.Factory(Spec.Spec1dot6))
  return `${serializer.serialize(bom, { sortLists: true, space: 2 })}\n`
}

/**
 * Extends the agent's SBOM to the appliance.
 *
 * @param packages - the output of `dpkg-query --show`
 */
export function renderImageSbom(agentSbom: string, packages: string): string {
  const bom = JSON.parse(agentSbom)
  const agent = bom.metadata.component
  const debian = [...packages.matchAll(/^([^:\t]+)\S*\t(.+)$/gm)].map(([, name = '', version = '']) => {
    const purl = `pkg:deb/debian/${encodeURIComponent(name)}@${encodeURIComponent(version)}?distro=debian-13`
    return { type: 'library', name, version, purl, 'bom-ref': purl }
  })
  const name = 'muster-appliance'
  bom.metadata.component = { type: 'operating-system', name, version: agent.version, 'bom-ref': name }
  bom.components.push(agent, ...debian)
  bom.dependencies.push({ ref: name, dependsOn: [agent, ...debian].map((part) => part['bom-ref']) })
  return `${JSON.stringify(bom, undefined, 2)}\n`
}

function componentOf(type: Enums.ComponentType, part: BundledPackage): Models.Component {
  const purl = `pkg:${type === Enums.ComponentType.Library ? 'npm' : 'generic'}/${part.name.replace('@', '%40')}@${part.version}`
  const component = new Models.Component(type, part.name, { version: part.version, purl, bomRef: purl })
  if (part.license !== undefined) component.licenses.add(new Models.LicenseExpression(part.license))
  return component
}
