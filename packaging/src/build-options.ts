import { parseArgs } from 'node:util'

/** Text of `--help`. */
export const BUILD_HELP = `npm run build:bin [-- OPTIONS]

Builds each program as a single executable, with an SBOM and checksums, and the npm package.
For system packages and container images, use "npm run build:release".

  --check       Smoke-test the programs, and rebuild to verify that the build is reproducible
  --out DIR     Output folder (default: dist)
  --help        Show this help`

/** Options of `npm run build:bin`. */
export interface BuildOptions {
  readonly isChecked: boolean
  readonly out: string | undefined
  readonly isHelp: boolean
}

/** Parses the arguments. @returns the options, or an error message */
export function readBuildOptions(args: readonly string[]): BuildOptions | string {
  try {
    const { values } = parseArgs({
      args: [...args],
      options: {
        check: { type: 'boolean', default: false },
        out: { type: 'string' },
        help: { type: 'boolean', short: 'h', default: false },
      },
    })
    const { check, out, help } = values
    return { out, isChecked: check, isHelp: help }
  } catch (error) {
    if (error instanceof TypeError) return error.message
    throw error
  }
}
