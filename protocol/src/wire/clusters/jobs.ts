import { type Static, Type } from 'typebox'
import { Timestamp } from '../common.ts'

/** Maximum number of jobs that are listed. */
export const MAX_LISTED_JOBS = 15
/** Maximum number of people whose usage is listed. */
export const MAX_LISTED_PEOPLE = 100
/** Maximum length of each text about a job. */
export const MAX_JOB_TEXT = 80

const Text = Type.String({ maxLength: MAX_JOB_TEXT })
const Count = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })

/** A job, or the pending tasks of an array. The coordinator sees it, so it has no name, command or path. */
export const ListedJob = Type.Object({
  id: Text,
  user: Text,
  /** Such as `running` or `pending`. */
  state: Text,
  /** When it started or, while it is pending, when it was submitted. */
  since: Timestamp,
  /** Its machines. Empty while it is pending. */
  where: Text,
  /** Why it is pending. Otherwise empty. */
  reason: Text,
})
export type ListedJob = Static<typeof ListedJob>

/** The first jobs of each user, and how many `more` entries the queue has. */
export const JobList = Type.Object({ jobs: Type.Array(ListedJob, { maxItems: MAX_LISTED_JOBS }), more: Count })
export type JobList = Static<typeof JobList>

/** The cores that each person's jobs have occupied in one month (UTC), highest first. */
export const UsageByPerson = Type.Object({
  month: Type.String({ pattern: '^\\d{4}-\\d\\d$' }),
  people: Type.Array(Type.Object({ user: Text, coreSeconds: Count }), { maxItems: MAX_LISTED_PEOPLE }),
})
export type UsageByPerson = Static<typeof UsageByPerson>

/** What a head reports about its users' work. A part is absent if its batch system does not provide it. */
export const JobDetails = Type.Object({ list: Type.Optional(JobList), usage: Type.Optional(UsageByPerson) })
export type JobDetails = Static<typeof JobDetails>
