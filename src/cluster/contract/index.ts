/**
 * The contract module defines, as types, the contract between a node and its systems
 * (queue, discovery, …). A definition is a single value that describes everything a system
 * provides. Documentation, settings, log scopes and metrics are derived from it without a running
 * node. Start reading at definition.ts. hosts.ts describes what a system gets from the node, and
 * docs/advanced/systems.md shows how to add a system.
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
export type { PublicationKeeper, PublicationOutcome } from './publication-keeper.ts'
export { THIS_NODE, withNodeNamed } from './this-node.ts'
