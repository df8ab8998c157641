#pragma once
// The names of a function that the linker's option --wrap replaces (CMakeLists.txt).

#define MR_WRAPS(symbol) asm("__wrap_" symbol)
#define MR_REAL(symbol) asm("__real_" symbol)
