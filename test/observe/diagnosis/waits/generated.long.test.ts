import { expect, it, onTestFinished } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { seeds } from '../../../support/sweeps.ts'
import { runChain } from './generated-chain.ts'
import { RealIo } from './real-io.ts'
import { RealLinks } from './real-links.ts'

it.runIf(isPostgresNeeded)(
  'names the end of 95 % of the generated chains, and a false end for at most 1 %',
  async () => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    const all = seeds(100)
    const verdicts = { named: [] as number[], missed: [] as number[], false: [] as number[] }
    for (const seed of all) {
      const io = new RealIo(server)
      await io.open()
      const { kinds, problem, verdict } = await runChain(seed, new RealLinks(io)).finally(() =>
        io.close(),
      )
      console.log(`${seed} ${kinds}: ${verdict}`, verdict === 'named' ? '' : problem?.summary)
      verdicts[verdict].push(seed)
    }
    console.log(
      `named: ${verdicts.named.length}; missed: ${verdicts.missed}; false: ${verdicts.false}`,
    )
    expect(verdicts.named.length).toBeGreaterThanOrEqual(0.95 * all.length)
    expect(verdicts.false.length).toBeLessThanOrEqual(0.01 * all.length)
  },
  3_600_000,
)
