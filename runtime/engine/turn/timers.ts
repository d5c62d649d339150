/** The timers of machines. A turn sets them after its write, so that a slow disk uses up no timeout. */

import type { Timer, TimerStep } from "../../../protocols/index.ts";
import type { TimerWheel } from "../../base/timers/index.ts";
import { InstanceTimer, type Instance } from "../instance.ts";
import type { Clock, Random } from "../ports.ts";

export interface TimerPorts {
  readonly clock: Pick<Clock, "nowMs">;
  readonly random: Random;
  readonly wheel: TimerWheel;
  readonly onTimeout: (instance: Instance, timer: Timer) => void;
}

const NONE: readonly never[] = [];

export class MachineTimers {
  private readonly ports: TimerPorts;
  private timerSteps: { instance: Instance; steps: readonly TimerStep[] }[] = [];

  constructor(ports: TimerPorts) {
    this.ports = ports;
  }

  add(instance: Instance, steps: readonly TimerStep[]): void {
    this.timerSteps.push({ instance, steps });
  }

  setAll(): void {
    if (this.timerSteps.length === 0) return;
    const nowMs = this.ports.clock.nowMs();
    for (const { instance, steps } of this.timerSteps) for (const step of steps) this.applyTimer(instance, step, nowMs);
    this.timerSteps.length = 0;
  }

  cancel(instance: Instance): void {
    for (const timer of instance.timers) this.ports.wheel.cancel(timer);
    instance.timers = NONE;
  }

  private applyTimer(instance: Instance, step: TimerStep, nowMs: number): void {
    if (instance.ended) return;
    const isSet = "set" in step;
    const name = isSet ? step.set : step.cancel;
    let timer = timerOf(instance, name);
    if (timer !== null) this.ports.wheel.cancel(timer);
    if (!isSet) {
      if (timer !== null) drop(instance, timer);
      return;
    }
    if (timer === null) {
      timer = new InstanceTimer(name, instance, this.expired);
      instance.timers = instance.timers.length === 0 ? [timer] : [...instance.timers, timer];
    }
    this.ports.wheel.armAt(timer, nowMs + step.minMs + (step.maxMs - step.minMs) * this.ports.random.next());
  }

  private readonly expired = (instance: Instance, timer: InstanceTimer): void => {
    drop(instance, timer);
    this.ports.onTimeout(instance, timer.name);
  };
}

function timerOf({ timers }: Instance, name: Timer): InstanceTimer | null {
  for (const timer of timers) if (timer.name === name) return timer;
  return null;
}

function drop(instance: Instance, timer: InstanceTimer): void {
  instance.timers = instance.timers.length === 1 ? NONE : instance.timers.filter((each) => each !== timer);
}
