/** What a node can tell about itself, even without monitoring. ../on-demand.ts loads it. */
import type { RunningFabric } from '../../host/index.ts'
import { createExplainer, type Explainer } from '../explain/explainer.ts'
import {
  type FactSources,
  type FactsWanted,
  type NodeFacts,
  nodeFacts,
} from '../facts/node-facts.ts'
import { BrokenRoutes } from '../routes/broken-routes.ts'
import { createSelfExamination, type SelfExamination } from './self-examination.ts'

export interface SelfDiagnosis {
  readonly explain: Explainer
  readonly examine: SelfExamination
  facts(): NodeFacts
}

export function createSelfDiagnosis(
  running: RunningFabric,
  sources: () => Omit<FactSources, 'brokenRoutes' | 'running'>,
): SelfDiagnosis {
  const brokenRoutes = new BrokenRoutes(running)
  const facts = (wanted?: FactsWanted): NodeFacts =>
    nodeFacts({ ...sources(), running, brokenRoutes: brokenRoutes.facts() }, wanted)
  return {
    explain: createExplainer(running),
    examine: createSelfExamination(running, facts, brokenRoutes),
    facts,
  }
}
