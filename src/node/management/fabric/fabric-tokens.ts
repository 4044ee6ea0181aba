/**
 * Lists the signed tokens that the nodes of a cluster know, with the time at which each was last
 * used.
 */

import type { NodeTokens } from '../../../cluster/tokens/index.ts'
import { mergedTokenRows, ownTokenRows } from '../../../cluster/tokens/index.ts'
import type { NodeRow, TokenRow } from '../../../core/wire/index.ts'
import type { Asking } from '../../host/index.ts'

/**
 * The query between nodes for tokens. This is a type and not an interface, because its members are
 * looked up by query name.
 */
export type TokenAnswers = {
  tokens(question: null, askingCluster?: string): readonly TokenRow[] | undefined
}

export interface FabricTokensDeps {
  readonly clusterId: string
  readonly tokens: NodeTokens
  readonly asking: Asking<TokenAnswers>
  others(isWanted: (row: NodeRow) => boolean): readonly NodeRow[]
}

export function createFabricTokens({ asking, clusterId, others, tokens }: FabricTokensDeps) {
  const answers: TokenAnswers = {
    // Nodes of other clusters get no answer: the rows name people.
    tokens: (_question, askingCluster) =>
      askingCluster === clusterId ? ownTokenRows(tokens) : undefined,
  }
  return {
    answers,
    async view() {
      const asked = others(({ cluster_id }) => cluster_id === clusterId).map(
        ({ node_id }) => node_id,
      )
      const answers = await asking.askAll(asked, 'tokens', null)
      const rows = mergedTokenRows([
        ...ownTokenRows(tokens),
        ...answers.flatMap(({ answer }) => answer),
      ])
      return { rows, asked: asked.length + 1, answered: answers.length + 1 }
    },
  }
}
