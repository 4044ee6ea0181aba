/** Checks the option `defaults`, which every entry point accepts and which has no effect. */
import type { OptionRule } from './option-rules.ts'

/** `wanted` holds the upgrade step, because any other value asks for another behaviour. */
export const defaultsRule: OptionRule = {
  holds: (value) => value === undefined || value === '0.8',
  wanted: "removed (first run the program with defaults: '0.8' on mpreg 0.8.0)",
}
