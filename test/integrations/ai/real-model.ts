import { createAnthropic } from '@ai-sdk/anthropic'
import { createOpenAI } from '@ai-sdk/openai'
import type { Api } from './wire-formats.ts'

/** It appears in each error of the mock provider, and must never reach a browser. */
export const SECRET = 'sk-mock-secret'

/** Returns a model of the real provider package, which sends its requests to this URL. */
export function realModel(api: Api, baseURL: string) {
  const settings = { baseURL, apiKey: SECRET }
  if (api === 'anthropic') return createAnthropic(settings)('claude-sonnet-4-5')
  const openAi = createOpenAI(settings)
  return api === 'chat' ? openAi.chat('gpt-5') : openAi.responses('gpt-5')
}
