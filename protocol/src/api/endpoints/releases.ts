import { IssuedUserData, NewUserData, ReleaseList } from '../../wire/releases/releases.ts'
import type { Endpoints } from '../endpoint.ts'

/** The agent releases that the coordinator serves, and user-data that installs them. */
export const RELEASE_ENDPOINTS = {
  list: {
    id: 'listReleases',
    route: 'GET /releases',
    summary: 'List the installable releases, one per channel',
    auth: 'anybody',
    response: ReleaseList,
  },
  userData: {
    id: 'generateUserData',
    route: 'POST /user-data',
    summary: 'Generate user-data that installs the agent on a stock image; nothing is stored',
    auth: 'account',
    scopes: ['contexts:read'],
    body: NewUserData,
    response: IssuedUserData,
  },
} as const satisfies Endpoints
