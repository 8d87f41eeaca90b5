/* Computes pi as the area of a circle. Each rank adds up its share of thin strips. */
#include <math.h>
#include <mpi.h>
#include <stdio.h>

#define STRIPS 100000000L

int main(int argc, char **argv) {
  int rank, ranks, length;
  char host[MPI_MAX_PROCESSOR_NAME];
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  MPI_Comm_size(MPI_COMM_WORLD, &ranks);
  MPI_Get_processor_name(host, &length);
  printf("rank %d of %d on %s\n", rank, ranks, host);

  double share = 0, quarter;
  for (long strip = rank; strip < STRIPS; strip += ranks) {
    double x = (strip + 0.5) / STRIPS;
    share += sqrt(1 - x * x) / STRIPS;
  }
  MPI_Reduce(&share, &quarter, 1, MPI_DOUBLE, MPI_SUM, 0, MPI_COMM_WORLD);
  if (rank == 0) printf("pi = %.8f\n", 4 * quarter);
  return MPI_Finalize();
}
