import { simpleSolve } from '@conda-org/rattler'

/**
 * Prints the base URL of conda's channels, if conda-forge is reachable. Conda's own client library resolves the name,
 * by looking up a package without dependencies. A job then needs no other host to download micromamba.
 */
const [found] = await simpleSolve(['tzdata'], ['conda-forge'], ['noarch'], [])
if (found !== undefined) process.stdout.write(`${found.url.split('/conda-forge/')[0]}\n`)
