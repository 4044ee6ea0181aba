/** Runs the changed-byte check of recorded.test.ts on a longer chain. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { it, onTestFinished } from 'vitest'
import { expectChangedBytesRefused, storeSealedChain } from './sealed-chain.ts'

it('a stored chain of eight signed blocks is rejected if any byte is changed', async () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-ledger-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const file = path.join(folder, 'sealed.sqlite')
  await storeSealedChain(file, 8)
  await expectChangedBytesRefused(file)
})
