/**
 * Turns a message back into chunks. `useChat` resumes with an empty message, so the parts that an
 * answer had before its present run must be streamed again.
 */
import type { UIMessage, UIMessageChunk } from 'ai'
import { isToolPart, type ToolPart } from './protocol.ts'

export function chunksOf({ metadata, parts }: UIMessage): UIMessageChunk[] {
  const chunks = parts.flatMap((part, at): object[] => {
    if (isToolPart(part)) return chunksOfCall(part)
    if (part.type === 'step-start') return [{ type: 'start-step' }]
    if (part.type !== 'text' && part.type !== 'reasoning') return [part]
    const { state, text, type, ...others } = part
    const id = ('id' in part && part.id) || `earlier-${at}`
    return [
      { ...others, type: `${type}-start`, id },
      { type: `${type}-delta`, id, delta: text },
      ...(state === 'streaming' ? [] : [{ ...others, type: `${type}-end`, id }]),
    ]
  })
  return [{ type: 'message-metadata', messageMetadata: metadata }, ...chunks] as UIMessageChunk[]
}

/** It avoids `tool-input-available`, for which `useChat` would run the browser's tool again. */
function chunksOfCall(part: ToolPart): object[] {
  const { approval, input, toolCallId } = part
  const dynamic = part.type === 'dynamic-tool'
  const call = {
    toolCallId,
    toolName: dynamic ? part.toolName : part.type.slice('tool-'.length),
    dynamic,
    providerMetadata: part.callProviderMetadata,
    providerExecuted: part.providerExecuted,
    title: part.title,
    toolMetadata: part.toolMetadata,
  }
  const chunks: object[] = [
    { type: 'tool-input-start', ...call },
    { type: 'tool-input-delta', toolCallId, inputTextDelta: JSON.stringify(input) ?? '' },
  ]
  if (approval) {
    const { approved, descriptor, id: approvalId, reason, requestReason, ...others } = approval
    const request = { ...others, approvalDescriptor: descriptor, reason: requestReason }
    chunks.push({ type: 'tool-approval-request', approvalId, toolCallId, ...request })
    if (approved !== undefined)
      chunks.push({ type: 'tool-approval-response', approvalId, approved, reason })
  }
  const result = {
    ...call,
    providerMetadata: (part as Extract<ToolPart, { state: 'output-available' }>)
      .resultProviderMetadata,
  }
  if (part.state === 'output-denied') chunks.push({ type: 'tool-output-denied', toolCallId })
  if (part.state === 'output-error')
    chunks.push({ type: 'tool-input-error', ...result, input, errorText: part.errorText })
  if (part.state === 'output-available')
    chunks.push({
      type: 'tool-output-available',
      ...result,
      output: part.output,
      preliminary: part.preliminary,
    })
  return chunks
}
