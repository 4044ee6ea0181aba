/** Builds the descriptions of work that hooks get. */
import { traceIdOf, traceKeyOfBatch, traceKeyOfMessage } from '../../../core/base/index.ts'
import { applicationTags, ownerOfJob, workflowOfQueue } from '../../../core/wire/browser.ts'
import { tagsIn } from '../../wire/browser.ts'
import type { OpenInfo } from './hooked-attempt.ts'

type Facts = Pick<OpenInfo, 'attempt' | 'headers' | 'id' | 'isLastAttempt' | 'kind' | 'queue'>

/** The headers with this prefix are the engine's own, and change between releases. */
const OWN_HEADERS = 'x-mpreg-'

export function infoOf(facts: Facts): OpenInfo {
  const { headers, id, queue } = facts
  const workflow = workflowOfQueue(queue)
  const others = Object.entries(headers).filter(([name]) => !name.startsWith(OWN_HEADERS))
  return {
    ...facts,
    name: workflow ?? queue,
    workflow,
    step: undefined,
    isReplay: false,
    isErrorOfStep: false,
    tags: applicationTags(tagsIn(headers)),
    headers: Object.fromEntries(others),
    user: ownerOfJob(id),
    traceId: traceIdOf(traceKeyOfMessage(queue, id, headers.traceparent)),
    members: [],
  }
}

/** @param members A batch has at least one. */
export function infoOfBatch(members: readonly OpenInfo[]): OpenInfo {
  const first = members[0] as OpenInfo
  const shared = (key: 'headers' | 'tags') =>
    Object.fromEntries(
      Object.entries(first[key]).filter(([name, value]) =>
        members.every((member) => member[key][name] === value),
      ),
    )
  const isOneTrace = members.every(({ traceId }) => traceId === first.traceId)
  return {
    ...first,
    kind: 'batch',
    attempt: Math.max(...members.map(({ attempt }) => attempt)),
    isLastAttempt: members.some(({ isLastAttempt }) => isLastAttempt),
    tags: shared('tags'),
    headers: shared('headers'),
    user: members.every(({ user }) => user?.id === first.user?.id) ? first.user : undefined,
    traceId: isOneTrace ? first.traceId : traceIdOf(traceKeyOfBatch(first.queue, first.id)),
    members,
  }
}
