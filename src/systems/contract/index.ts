/**
 * systems/contract: the contract between a node and its systems (queue, discovery, …), as types. A
 * definition is one value that says everything a system brings; documentation, settings, log scopes
 * and metrics are derived from it without a running node. Start at definition.ts; hosts.ts is what
 * a system gets from the node. docs/architecture.md shows how to add one.
 */
export {
  type ActionDefinition,
  type ActionOrder,
  type ActionOutcome,
  type ActionSubject,
  actionsOn,
  NeededError,
} from './action.ts'
export type {
  ChangesOf,
  ClientFrame,
  ExplainedKind,
  FabricPart,
  Majority,
  PeoplesChange,
  System,
  SystemDefinition,
  SystemFunction,
  SystemMessages,
  SystemMeter,
  SystemOffers,
  Unfinished,
} from './definition.ts'
export type {
  CatalogReader,
  FabricHost,
  FabricHubs,
  ForeignOffer,
  ForeignOffers,
  SystemHost,
} from './hosts.ts'
export type {
  SystemChart,
  SystemPage,
  SystemTable,
  SystemTableRow,
  TableExplanation,
} from './page.ts'
