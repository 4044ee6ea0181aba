import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../../core/base/index.ts'
import { QueueCipher } from './queue-cipher.ts'

it('remembers the key of a recent message, however many came before it', () => {
  const cipher = new QueueCipher(createVirtualEnv({ seed: 1 }), 'mails', undefined)
  const recalled = new Set<string | undefined>()
  for (let at = 0; at < 30_000; at++) {
    cipher.remember(`m${at}`, 'acme')
    recalled.add(cipher.recall(`m${Math.max(0, at - 1_000)}`))
  }
  expect([...recalled, cipher.recall('m0')]).toEqual(['acme', undefined])
})
