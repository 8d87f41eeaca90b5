import { GatewayFailure, GatewayStatus } from '@muster/clouds/cloud/gateway-setup.ts'
import { SignedDocument } from '@muster/clusters/definition/signed-document.ts'
import { Claims as CertificateClaims } from '@muster/mesh/internal/trust/certificate.ts'
import { Claims as RevocationClaims } from '@muster/mesh/trust/revocation.ts'
import { Newcomer } from '@muster/protocol/orders/link.ts'
import { Succession } from '@muster/protocol/orders/succession.ts'
import { DeviceSshKeys, Keyring, MachineKeys, Welcome } from '@muster/protocol/wire/accounts/keyring.ts'
import { AssignmentRequest, AssignmentResponse } from '@muster/protocol/wire/clusters/assignments.ts'
import { CloudAccess } from '@muster/protocol/wire/clusters/cloud-access.ts'
import { CloudMachinesResponse, CloudOrder } from '@muster/protocol/wire/clusters/cloud-machines.ts'
import { ConsoleQuery, ConsoleResponse, Inspection } from '@muster/protocol/wire/clusters/consoles.ts'
import { ContextBundle } from '@muster/protocol/wire/clusters/deployments.ts'
import { PeerRequest, PeerResponse } from '@muster/protocol/wire/clusters/peer-agents.ts'
import { ScaleRequest, ScaleResponse } from '@muster/protocol/wire/clusters/scaling.ts'
import { ClusterAccess, DefinitionClaims, DeploymentClaims } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { SleepRequest, SleepResponse } from '@muster/protocol/wire/clusters/sleep.ts'
import { UpkeepRequest, UpkeepResponse } from '@muster/protocol/wire/clusters/upkeep.ts'
import { Problem } from '@muster/protocol/wire/common.ts'
import { HostReport, HostResponse } from '@muster/protocol/wire/hosts/hosting.ts'
import { ServerRequest, ServerResponse } from '@muster/protocol/wire/hosts/server.ts'
import { ClaimantMessage, MachineMessage } from '@muster/protocol/wire/machines/pairing-messages.ts'
import { AnyOrder, SignedComputerReply } from '@muster/protocol/wire/orders/computers.ts'
import { SignedReply } from '@muster/protocol/wire/orders/order-messages.ts'
import { Release } from '@muster/protocol/wire/releases/release-manifest.ts'
import type { TSchema } from 'typebox'

/** What is signed or sealed. It is sent, and also stored for as long as it is valid. */
export const STATEMENTS: Readonly<Record<string, TSchema>> = {
  AnyOrder,
  CertificateClaims,
  CloudAccess,
  ClusterAccess,
  ContextBundle,
  DefinitionClaims,
  DeploymentClaims,
  DeviceSshKeys,
  Keyring,
  MachineKeys,
  Release,
  RevocationClaims,
  SignedDocument,
  Succession,
  Welcome,
}

/** What programs send each other, besides the statements and the bodies of the HTTP API. */
export const MESSAGES: Readonly<Record<string, TSchema>> = {
  AssignmentRequest,
  AssignmentResponse,
  ClaimantMessage,
  CloudMachinesResponse,
  CloudOrder,
  ConsoleQuery,
  ConsoleResponse,
  GatewayFailure,
  GatewayStatus,
  HostReport,
  HostResponse,
  Inspection,
  MachineMessage,
  Newcomer,
  PeerRequest,
  PeerResponse,
  Problem,
  ScaleRequest,
  ScaleResponse,
  ServerRequest,
  ServerResponse,
  SignedComputerReply,
  SignedReply,
  SleepRequest,
  SleepResponse,
  UpkeepRequest,
  UpkeepResponse,
}
