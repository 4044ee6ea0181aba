/**
 * Turns a chat into a prompt. A stopped or failed answer leaves parts behind that providers refuse,
 * so this leaves them out: empty messages, calls that still wait for the user, and reasoning that
 * led nowhere. An interrupted call of the server gets an error, because it may have taken effect.
 */
import { convertToModelMessages, type ModelMessage, type ToolSet, type UIMessage } from 'ai'
import { isToolPart, type ToolPart } from '../ai-client/index.ts'
import type { AnswerOptions } from './chat-api.ts'

type Part = UIMessage['parts'][number]

const INTERRUPTED =
  'The call was interrupted before its result was stored. It may have taken effect, so check that before you repeat it.'

export function promptOf(
  messages: readonly UIMessage[],
  { convertDataPart, tools = {} }: AnswerOptions,
): Promise<ModelMessage[]> {
  const usable = messages.map((message, at) => {
    if (message.role !== 'assistant') return message
    const steps = stepsOf(message.parts)
    const isLastMessage = at === messages.length - 1
    const parts = steps.flatMap((step) => {
      const isLast = isLastMessage && step === steps.at(-1)
      const ended = step.map((part) => (isInterrupted(part, tools, isLast) ? failed(part) : part))
      return usableIn(ended, isLast)
    })
    return { ...message, parts }
  })
  return convertToModelMessages(usable, { tools, ...(convertDataPart && { convertDataPart }) })
}

export function isForBrowser(call: ToolPart, tools: ToolSet): boolean {
  const name = call.type === 'dynamic-tool' ? call.toolName : call.type.slice('tool-'.length)
  return Object.hasOwn(tools, name) && tools[name]?.execute === undefined
}

function isInterrupted(part: Part, tools: ToolSet, isLast: boolean): part is ToolPart {
  if (!isToolPart(part) || part.providerExecuted || isForBrowser(part, tools)) return false
  if (part.state === 'approval-responded') return !isLast && part.approval.approved
  if (part.state === 'output-available') return part.preliminary === true
  return part.state === 'input-available'
}

function failed(call: ToolPart): Part {
  return { ...call, state: 'output-error', output: undefined, errorText: INTERRUPTED } as Part
}

/** Groups the parts by the model call that has produced them. */
function stepsOf(parts: readonly Part[]): Part[][] {
  const steps: Part[][] = []
  for (const part of parts)
    if (part.type === 'step-start' || steps.length === 0) steps.push([part])
    else steps.at(-1)?.push(part)
  return steps
}

/** @param isLast Whether the approved calls of this step are about to run. */
function usableIn(step: readonly Part[], isLast: boolean): Part[] {
  const parts = step.filter((part) => {
    if (part.type === 'reasoning') return part.state !== 'streaming'
    if (!isToolPart(part)) return true
    if (part.state === 'approval-responded') return isLast || !part.approval.approved
    if (part.state === 'output-available') return part.preliminary !== true
    return part.state === 'output-error' || part.state === 'output-denied'
  })
  if (parts.some(isResult)) return parts.flatMap((part) => (isCut(part) ? plainText(part) : part))
  const rest = parts.flatMap((part) => (part.type.startsWith('data-') ? part : plainText(part)))
  return [{ type: 'step-start' }, ...rest]
}

/** Whether a part is something that the model has completed, apart from its reasoning. */
function isResult(part: Part): boolean {
  if (part.type === 'text') return !isCut(part) && part.text.trim() !== ''
  return isToolPart(part) || part.type === 'file'
}

function isCut(part: Part): boolean {
  return part.type === 'text' && part.state === 'streaming'
}

/**
 * The metadata of a text that was cut off may refer to an item that the provider has not stored.
 */
function plainText(part: Part): Part[] {
  return part.type === 'text' && part.text.trim() !== '' ? [{ type: 'text', text: part.text }] : []
}
