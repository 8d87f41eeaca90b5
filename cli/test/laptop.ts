import { createLaptop as createComputer } from '@muster/jobs/test/laptop.ts'
import { jobsDeps } from '../src/jobs-deps.ts'

/** The laptop of the tests of jobs, with all that the CLI's commands need. */
export function createLaptop(variables: NodeJS.ProcessEnv = {}) {
  return createComputer(variables, (deps) => jobsDeps({ ...deps, fetch, server: undefined }))
}
