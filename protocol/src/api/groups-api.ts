import { API_BASE } from '../wire/common.ts'
import {
  Group,
  GroupList,
  type GroupMember,
  GroupMemberList,
  type Invitation,
  InvitationList,
  IssuedInvitation,
  type NewGroup,
  type NewInvitation,
} from '../wire/groups.ts'
import type { CallOptions, Requester } from './requester.ts'

/** Groups of people with whom things are shared. */
export interface GroupsApi {
  /** Those in which the account is. */
  list(options?: CallOptions): Promise<GroupList>
  /** @throws {ApiError} group-name-taken */
  create(group: NewGroup, options?: CallOptions): Promise<Group>
  remove(groupId: string, options?: CallOptions): Promise<void>
  members(groupId: string, options?: CallOptions): Promise<readonly GroupMember[]>
  /** By the owner, or by the member itself, who leaves. */
  removeMember(groupId: string, login: string, options?: CallOptions): Promise<void>
  invitations(groupId: string, options?: CallOptions): Promise<readonly Invitation[]>
  invite(groupId: string, invitation: NewInvitation, options?: CallOptions): Promise<IssuedInvitation>
  revokeInvitation(groupId: string, invitationId: string, options?: CallOptions): Promise<void>
  /** The group that one would join. @throws {ApiError} invitation-unknown */
  look(token: string, options?: CallOptions): Promise<Group>
  /** Joins the group. @throws {ApiError} invitation-unknown, too-many */
  join(token: string, options?: CallOptions): Promise<Group>
}

const PATH = `${API_BASE}/groups`
const INVITATIONS = `${API_BASE}/group-invitations`

/** `GroupsApi` over a requester. */
export function createGroupsApi({ send, run }: Requester): GroupsApi {
  const pathOf = (groupId: string, rest = '') => `${PATH}/${encodeURIComponent(groupId)}${rest}`
  return {
    async list(options) {
      return (await send({ ...options, method: 'GET', path: PATH, answer: GroupList })).value
    },
    async create(body, options) {
      return (await send({ ...options, method: 'POST', path: PATH, body, answer: Group, isIdempotent: true })).value
    },
    remove: (groupId, options) => run({ ...options, method: 'DELETE', path: pathOf(groupId) }),
    async members(groupId, options) {
      const path = pathOf(groupId, '/members')
      return (await send({ ...options, method: 'GET', path, answer: GroupMemberList })).value.items
    },
    removeMember: (groupId, login, options) =>
      run({ ...options, method: 'DELETE', path: pathOf(groupId, `/members/${encodeURIComponent(login)}`) }),
    async invitations(groupId, options) {
      const path = pathOf(groupId, '/invitations')
      return (await send({ ...options, method: 'GET', path, answer: InvitationList })).value.items
    },
    async invite(groupId, body, options) {
      const path = pathOf(groupId, '/invitations')
      return (await send({ ...options, method: 'POST', path, body, answer: IssuedInvitation })).value
    },
    revokeInvitation: (groupId, id, options) =>
      run({ ...options, method: 'DELETE', path: pathOf(groupId, `/invitations/${encodeURIComponent(id)}`) }),
    async look(token, options) {
      const path = `${INVITATIONS}/look`
      return (await send({ ...options, method: 'POST', path, body: { token }, answer: Group })).value
    },
    async join(token, options) {
      const path = `${INVITATIONS}/accept`
      return (await send({ ...options, method: 'POST', path, body: { token }, answer: Group })).value
    },
  }
}
