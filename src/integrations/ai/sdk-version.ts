/** Refuses a release of the AI SDK that is too old. */
import { toUIMessageChunk } from 'ai'
import { MpregError } from '../../core/wire/index.ts'

/** The installed package `ai` is older than the chat needs. */
export class UnsupportedSdkError extends MpregError {
  override readonly name = 'UnsupportedSdkError'
  readonly code = 'unsupported_sdk'
}

/**
 * The SDK exports no version, and a bundle has no package.json. So this tries the newest behaviour
 * that the chat needs: since 7.0.171, a message keeps the text of a tool's error that the model has
 * read. Before that, the stored chat would differ from the one that the model has seen.
 * @throws {UnsupportedSdkError}
 */
export function checkSdkVersion(): void {
  const error = 'kept'
  const part = { type: 'tool-error', toolCallId: '', toolName: '', input: {}, error } as const
  const chunk = toUIMessageChunk?.({ ...part, dynamic: true })
  if (chunk?.type === 'tool-output-error' && chunk.errorText === error) return
  throw new UnsupportedSdkError(
    'mpreg/ai needs the package ai in version 7.0.171 or later, and an older one is installed: upgrade ai and the packages of @ai-sdk together',
  )
}
