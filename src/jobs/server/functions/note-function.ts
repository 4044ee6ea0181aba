/**
 * Lets a consumer report the calls and sends that its handler made, and the attributes of that
 * work, just before it acknowledges.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { copiedText, type NestedStep, STEPS_MAX } from '../../../core/base/index.ts'
import { checkedAttributes } from '../../../core/wire/index.ts'
import type { MessageMeters } from '../front/counts/message-meters.ts'
import type { QueueAccess } from '../serving/queue-access.ts'
import { operation } from './queue-operation.ts'

const TEXT_CHARACTERS_MAX = 300

export function noteFunction(
  access: QueueAccess,
  meters: MessageMeters | undefined,
): SystemFunction {
  return operation('queue_note_work', (input, call) => {
    const { attributes, local_only: isLocal, queue_name: queue, ...others } = input
    // Earlier releases refuse an argument that they do not know.
    const kwargs = () => ({ ...others, ...(attributes !== null && { attributes }) })
    return access.at(queue, isLocal, call, kwargs, ({ name }) => {
      meters?.noted(name, input.message_id.slice(0, TEXT_CHARACTERS_MAX), {
        nestedMs: millisecondsIn(input.nested_ms),
        steps: input.steps.slice(0, STEPS_MAX).map(checkedStep),
        attributes: attributes === null ? undefined : checkedAttributes(attributes),
      })
      return {}
    })
  })
}

function checkedStep(given: unknown): NestedStep {
  const { error, id, ms, name, offset_ms } = (given ?? {}) as Readonly<Record<string, unknown>>
  return {
    id: textIn(id),
    name: textIn(name),
    offset_ms: millisecondsIn(offset_ms),
    ms: ms === null ? null : millisecondsIn(ms),
    error: textIn(error),
  }
}

function textIn(value: unknown): string {
  return typeof value === 'string' ? copiedText(value, TEXT_CHARACTERS_MAX) : ''
}

function millisecondsIn(value: unknown): number {
  return Number.isFinite(value) ? Math.max(0, value as number) : 0
}
