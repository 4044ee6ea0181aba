import { expect, it } from 'vitest'
import type { Problem } from '../../../core/wire/index.ts'
import { inAgreement } from './agreement.ts'
import type { Facts } from './wording.ts'

it('does not answer a question about an ended problem with a present one', () => {
  const work = { kind: 'call', name: 'quote' }
  const present = { severity: 'warning', work, consequences: [], until: null } as unknown as Problem
  const facts = { verdict: 'unknown', subject: work, run: null, ruled_out: [] } as unknown as Facts
  const ended = { ...present, until: 100 }
  expect(inAgreement({ ...facts, problem: ended }, [present]).problem).toBe(ended)
  expect(inAgreement({ ...facts, problem: null }, [present]).problem).toBe(present)
})
