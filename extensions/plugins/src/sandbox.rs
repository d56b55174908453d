//! Compiles a module and calls it. Invariant: each call has a fresh instance, and limits on fuel, time, memory and output.

use std::time::{Duration, Instant};
use wasmi::{
    CompilationMode, Config, EnforcedLimits, Engine, Instance, Memory, Store, StoreLimits, StoreLimitsBuilder,
    TrapCode, TypedFunc, TypedResumableCall,
};

pub const MODULE_BYTES_MAX: usize = 1 << 20;
const MEMORY_BYTES_MAX: usize = 16 << 20;
const OUTPUT_BYTES_MAX: usize = 64 << 10;
const TABLE_ELEMENTS_MAX: usize = 10_000;
/// The clock is checked after this much fuel. The start function and `alloc` together get one slice.
const FUEL_SLICE: u64 = 500_000;

/// The limits of one call. Time is limited too, because some instructions are slow but use little fuel.
#[derive(Debug, Clone, Copy)]
pub struct Budget {
    pub fuel: u64,
    pub time: Duration,
}

/// A compiled module. It has an engine of its own, because an engine never frees code.
pub struct Module(wasmi::Module);

struct RunningInstance {
    store: Store<StoreLimits>,
    memory: Memory,
    alloc: TypedFunc<u32, u32>,
    handle: TypedFunc<(u32, u32), u64>,
}

impl Module {
    /// # Errors
    /// Why the file cannot be a plug-in.
    pub fn new(bytes: &[u8]) -> Result<Module, String> {
        if bytes.len() > MODULE_BYTES_MAX {
            return Err("the module must be at most 1 MiB: use a release build".into());
        }
        if !bytes.starts_with(b"\0asm") {
            return Err("the file is not a WebAssembly module: use the .wasm file from your build".into());
        }
        let mut config = Config::default();
        config.consume_fuel(true).enforced_limits(EnforcedLimits::strict()).ignore_custom_sections(true);
        // Lazy compilation would take fuel from whichever call comes first.
        config.compilation_mode(CompilationMode::Eager).set_max_cached_stacks(0);
        let module = wasmi::Module::new(&Engine::new(&config), bytes)
            .map_err(|error| format!("the module is invalid: {:.200}", error.to_string()))?;
        if let Some(import) = module.imports().next() {
            let (from, name) = (import.module(), import.name());
            return Err(format!("the module imports {from:.64}.{name:.64}, but a plug-in cannot have imports"));
        }
        let module = Module(module);
        module.start()?;
        Ok(module)
    }

    /// Returns the output and the fuel that was used. This blocks the thread.
    /// # Errors
    /// The module crashed or exceeded a limit.
    pub fn call(&self, input: &[u8], budget: Budget) -> Result<(Vec<u8>, u64), String> {
        let started = Instant::now();
        let RunningInstance { mut store, memory, alloc, handle } = self.start()?;
        let at = alloc.call(&mut store, input.len() as u32).map_err(describe)?;
        memory.write(&mut store, at as usize, input).map_err(|_| "alloc returned a pointer outside the memory")?;
        let (mut call, mut granted) = (handle.call_resumable(&mut store, (at, input.len() as u32)), FUEL_SLICE);
        let result = loop {
            let paused = match call.map_err(describe)? {
                TypedResumableCall::Finished(result) => break result,
                TypedResumableCall::OutOfFuel(paused) if granted < budget.fuel => paused,
                _ => return Err(describe(TrapCode::OutOfFuel.into())),
            };
            if started.elapsed() > budget.time {
                return Err(format!("the plug-in ran for more than {:?}", budget.time));
            }
            // Yield, so that threads that handle messages do not wait for this thread's time slice to end.
            // On a busy machine each yield is slow, so it must not use up the time limit.
            if started.elapsed() < budget.time / 10 {
                std::thread::yield_now();
            }
            let more = FUEL_SLICE.min(budget.fuel - granted);
            granted += more;
            store.set_fuel(store.get_fuel().map_err(describe)? + more).map_err(describe)?;
            call = paused.resume(&mut store);
        };
        let (at, length) = ((result >> 32) as usize, result as u32 as usize);
        if length > OUTPUT_BYTES_MAX {
            return Err("the output is larger than 64 KiB".into());
        }
        let output = memory.data(&store).get(at..at + length).ok_or("handle returned a pointer outside the memory")?;
        Ok((output.to_vec(), granted - store.get_fuel().map_err(describe)?))
    }

    fn start(&self) -> Result<RunningInstance, String> {
        let limits = StoreLimitsBuilder::new().memory_size(MEMORY_BYTES_MAX).table_elements(TABLE_ELEMENTS_MAX);
        let mut store = Store::new(self.0.engine(), limits.trap_on_grow_failure(true).build());
        store.limiter(|limits| limits);
        store.set_fuel(FUEL_SLICE).map_err(describe)?;
        let instance = Instance::new(&mut store, &self.0, &[])
            .map_err(|error| format!("the module cannot start within its limits on fuel and memory: {error}"))?;
        let missing = |export: &str| format!("the module must export {export}");
        Ok(RunningInstance {
            memory: instance.get_memory(&store, "memory").ok_or_else(|| missing("memory"))?,
            alloc: instance.get_typed_func(&store, "alloc").map_err(|_| missing("alloc(i32) -> i32"))?,
            handle: instance.get_typed_func(&store, "handle").map_err(|_| missing("handle(i32, i32) -> i64"))?,
            store,
        })
    }
}

fn describe(error: wasmi::Error) -> String {
    match error.as_trap_code() {
        Some(TrapCode::OutOfFuel) => "the plug-in ran out of fuel: look for an endless or slow loop".into(),
        Some(TrapCode::GrowthOperationLimited) => "the plug-in needs more than 16 MiB of memory".into(),
        _ => format!("the plug-in crashed: {error}"),
    }
}
