pi: pi.c
	mpicc -O2 -o pi pi.c -lm

# `make run` deletes the program afterward, because it suits only the machine that built it.
.INTERMEDIATE: pi
.PHONY: run
run: pi
	mpirun ./pi
