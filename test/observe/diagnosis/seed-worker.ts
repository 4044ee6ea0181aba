/** Runs the seeds that the parent process sends, one after another. */
import { runSeed, type SeedOptions } from './run-seed.ts'
import { scoreOf } from './score.ts'

process.on('message', async (options: SeedOptions) => {
  try {
    process.send?.({ score: scoreOf(await runSeed(options)) })
  } catch (error) {
    process.send?.({ seed: options.seed, error: String((error as Error).stack ?? error) })
  }
})
