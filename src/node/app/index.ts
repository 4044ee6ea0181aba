/**
 * The app module turns settings into a running node, and is what applications see of it. It
 * creates the host, adds diagnosis and management, and starts and stops them. No module below it
 * imports it.
 *
 * Start reading at lifecycle/running-node.ts.
 */

export { TokenKeys } from '../../cluster/tokens/index.ts'
export {
  type FollowedJob,
  type JwtOptions,
  type JwtUser,
  type Login,
  LoginRefusedError,
  LoginUnavailableError,
  type RevokeOptions,
  type UserGrant,
  type UserLimits,
  type UserOptions,
  type UserOrderOptions,
  type UserRightsGrant,
  type Users,
} from '../../cluster/users/index.ts'
export type { Contract } from '../../core/client/contract/contract.ts'
export { SubscriptionError } from '../../core/pubsub/index.ts'
export * from '../../core/settings/index.ts'
export { measureDriver } from '../../observe/recording/index.ts'
export type {
  Machine,
  NodeQueues,
  NodeSnapshot,
  PublishMiddleware,
  RouteTrace,
  WorkerFunction,
} from '../host/index.ts'
export { isSupervisedProcess, loadSystems, ProcessesError } from '../host/index.ts'
export type {
  CacheOn,
  Flag,
  NamedSystems,
  QueuesOn,
  SettingsWith,
  SwitchedOn,
  Urls,
} from '../host/systems/definitions.ts'
export {
  createNode,
  createNodeFromFile,
  createOperatedNode,
  settingsOfOperator,
} from './lifecycle/create-node.ts'
export * from './lifecycle/hosted-node.ts'
export { loadMonitoring } from './lifecycle/load-monitoring.ts'
export type { Node, NodeDeps } from './lifecycle/node-api.ts'
export type { PassiveNode } from './lifecycle/passive-node.ts'
export type { StopOptions, StopStep } from './lifecycle/stop-on-signals.ts'
export type { TypedNode, TypedNodeQueues } from './lifecycle/typed-node.ts'
export { loadSupervisor } from './multiprocess/load.ts'
export type { SuperviseOptions } from './multiprocess/supervisor/supervise.ts'
export { hotNode } from './program/hot-node.ts'
export type { ScopeMethods } from './program/node-scopes.ts'
export type { Attachment, AttachOptions, GatewayOptions } from './web/attach-api.ts'
export { createHandler, type Handler, type HandlerOptions } from './web/create-handler.ts'

/** Loads the passive node, which only the command line uses. */
export const loadPassiveNode = () => import('./lifecycle/passive-node.ts')
