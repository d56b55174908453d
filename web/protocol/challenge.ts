// Solves the proof-of-work challenge (ALTCHA version 2) that a node sends when new visitors exceed a rate limit.
// Loaded only when there is a challenge.
import { type Challenge, solveChallenge } from 'altcha-lib'
import { deriveKey } from 'altcha-lib/algorithms/web/pbkdf2'

/** Returns the request's `altcha` field, or null if no solution was found in time. */
export async function solve(challenge: Challenge) {
  const found = await solveChallenge({ challenge, deriveKey })
  return found && { challenge, solution: { counter: found.counter, derivedKey: found.derivedKey } }
}
