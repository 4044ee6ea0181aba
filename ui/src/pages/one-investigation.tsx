/** Why is this route, function, queue, workflow or run slow, failing or stuck? */
import { parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { Asked } from '../parts/asked.tsx'
import { Commands } from '../parts/command.tsx'
import {
  INVESTIGATION_EVERY_MS,
  InvestigatedWaits,
  InvestigationParts,
} from '../parts/investigation.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { withoutChain } from '../parts/wait-chain.tsx'
import { WorkName } from '../parts/work-table.tsx'
import { visible } from '../words.ts'

export function OneInvestigation({ kind, name }: { readonly kind: string; readonly name: string }) {
  const service = parameter('service')
  const query = { kind, name, service, id: parameter('id') }
  const state = useAnswer('/investigation', { query }, INVESTIGATION_EVERY_MS).value
  return (
    <>
      <h1>
        {'Investigation of '}
        <WorkName kind={kind} name={name} service={service} />
      </h1>
      <Asked
        state={state}
        missing={<p class="lead">The fabric has no measurements of it, or no longer keeps it.</p>}
      >
        {(found) => (
          <>
            <p class="what verdict">{visible(withoutChain(found.summary, found.waits))}</p>
            <InvestigatedWaits found={found} />
            <InvestigationParts found={found} isSummarised={found.verdict !== 'unchanged'} />
            <Commands>{found.commands}</Commands>
            <ProblemList problems={found.problem === null ? [] : [found.problem]} detail="brief" />
          </>
        )}
      </Asked>
    </>
  )
}
