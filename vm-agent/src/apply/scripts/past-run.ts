import { type Static, Type } from 'typebox'
import { Opening } from '../openings/opening.ts'

const FileEdit = Type.Object({
  /** These two are as in `ManagedResource`. */
  address: Type.String(),
  specDigest: Type.String(),
  /** What has changed, with the content as Latin-1. Null if the file was removed. */
  result: Type.Union([
    Type.Null(),
    Type.Object({
      mode: Type.Optional(Type.Integer()),
      owner: Type.Optional(Type.Object({ user: Type.String(), group: Type.String() })),
      content: Type.Optional(Type.String()),
    }),
  ]),
})

/** What a script has done to one of its context's files. */
export type FileEdit = Static<typeof FileEdit>

const FileReference = Type.Object({ path: Type.String(), referrer: Type.String() })

/** A link or a setting (`referrer`) with which a script has made the machine use one of its context's files. */
export type FileReference = Static<typeof FileReference>

export const PastRun = Type.Object({
  /** See `contextKey`. */
  context: Type.String(),
  /** These three are as in `OwnerScript`. */
  address: Type.String(),
  key: Type.String(),
  lines: Type.Array(Type.String()),
  /** Digests of the context, of the script's text and of the context's files, by address. */
  declared: Type.Object({
    context: Type.String(),
    text: Type.String(),
    files: Type.Record(Type.String(), Type.String()),
  }),
  /** `started`: the agent did not see it end. `declined`: the owner decided not to run this version. */
  result: Type.Enum(['started', 'succeeded', 'failed', 'declined']),
  edits: Type.Array(FileEdit),
  /** Including those of its earlier runs. */
  references: Type.Optional(Type.Array(FileReference)),
  /** What it has opened, including what it took over from its earlier versions. */
  openings: Type.Array(Opening),
})

/** The latest run of one version of a script. */
export type PastRun = Static<typeof PastRun>

/** Matches no digest, so that such a run never stands in for another version of its script. */
export const UNKNOWN_DECLARATIONS: PastRun['declared'] = { context: '', text: '', files: {} }
