// The functions that Everdesk calls. Nothing is freed, because every call runs in a fresh instance.
import { run } from '../src/plugin'
import { Input, Json, Output } from './index'

export function alloc(length: usize): usize {
  return heap.alloc(length)
}

export function handle(pointer: usize, length: usize): u64 {
  const output = new Output()
  run(new Input(Json.parse(String.UTF8.decodeUnsafe(pointer, length))), output)
  const bytes = String.UTF8.encode(output.toString(), false, String.UTF8.ErrorMode.REPLACE)
  return (u64(changetype<usize>(bytes)) << 32) | u64(bytes.byteLength)
}
