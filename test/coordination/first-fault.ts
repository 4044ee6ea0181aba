/** Prints the first seed whose history contains a violation, together with that violation. */
import { faultsOf } from './histories.ts'

const SEEDS = 200
let seed = 0

function found(fault: unknown): never {
  process.stdout.write(`seed ${seed}: ${fault}\n`)
  process.exit()
}

process.on('uncaughtException', found)
for (; seed < SEEDS; seed++) {
  const [fault] = await faultsOf(seed).catch((error) => [error])
  if (fault !== undefined) found(fault)
}
