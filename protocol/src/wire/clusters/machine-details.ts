import { type Static, Type } from 'typebox'
import { CatalogFlavor, Price } from './clouds.ts'
import { MachineJobs, WorkerTest } from './jobs.ts'

/** Maximum length of a flavor's or an image's name. */
export const MAX_CATALOG_NAME = 255

const Name = Type.String({ maxLength: MAX_CATALOG_NAME })

/** The average number of CPUs that were busy during about the last minute. */
export const MachineLoad = Type.Number({ minimum: 0, maximum: 100_000 })

/** What a machine was launched with, and what it is doing. Whatever is unknown or outdated is absent. */
export const MachineDetails = Type.Object({
  flavor: Type.Optional(Name),
  size: Type.Optional(Type.Pick(CatalogFlavor, ['cpus', 'memoryMiB', 'diskGiB', 'gpus'])),
  image: Type.Optional(Name),
  /** Of its flavor, per hour. */
  price: Type.Optional(Price),
  isSpot: Type.Optional(Type.Boolean()),
  load: Type.Optional(MachineLoad),
  jobs: Type.Optional(MachineJobs),
  test: Type.Optional(WorkerTest),
})
export type MachineDetails = Static<typeof MachineDetails>
