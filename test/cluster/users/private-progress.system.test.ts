import { it } from 'vitest'
import { skipBrowser } from '../../support/chromium.ts'
import { watchPrivateProgress } from './private-progress.ts'

it.skipIf(skipBrowser)(
  "a user's progress is complete and in order after a reload, three seconds offline, a token renewal and the death of their node",
  () => watchPrivateProgress(3_000),
  300_000,
)
